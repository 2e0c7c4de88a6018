using System.Net;
using Kcore.Daemon.Catalog.Networks;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.Networks;

public sealed class MeshSettingTests
{
    [Fact]
    public void Each_mode_reads_back_with_and_without_a_failure()
    {
        foreach (MeshMode mode in Enum.GetValues<MeshMode>())
        {
            foreach (string? failure in (string?[])[null, "node node-b was lost"])
            {
                var setting = new MeshSetting(mode, Step: 5, failure);
                Assert.Equal(setting, Read(setting.Value, cluster: 1));
            }
        }
    }

    [Fact]
    public void The_stored_names_stay()
    {
        IEnumerable<string> values = Enum.GetValues<MeshMode>().Select(mode => new MeshSetting(mode).Value);

        Assert.Equal(["", "Preparing", "Entering", "On", "Testing", "Leaving", "Undoing", "TestingRange", "ChangingRange"], values);
        Assert.Equal("mesh/0000000000000000000000000000002a", MeshSetting.NameFor(42));
    }

    [Theory]
    [InlineData("On", "198.18.0.0/17", false, null)]
    [InlineData("On,10.198.0.0/17,auto, node b was lost, again", "10.198.0.0/17", false, null)]
    [InlineData("Off,198.18.0.0/17,fixed,", "198.18.0.0/17", true, null)]
    [InlineData("TestingRange,198.18.0.0/17,fixed,10.1.0.0/17", "198.18.0.0/17", true, "10.1.0.0/17")]
    public void The_stored_ranges_stay(string value, string range, bool isFixed, string? other)
    {
        MeshSetting setting = Read(value, cluster: 1)!;

        Assert.Equal((range, isFixed, other), (setting.Range.ToString(), setting.IsRangeFixed, setting.OtherRange?.ToString()));
        Assert.Equal(value, setting.Value);
    }

    [Theory]
    [InlineData("10.0.0.0/16", "not a private IPv4 range of /17")]
    [InlineData("8.8.0.0/17", "not a private IPv4 range")]
    [InlineData("127.0.0.0/17", "not a private IPv4 range")]
    [InlineData("fd00::/17", "not a private IPv4 range")]
    [InlineData("100.127.128.0/17", "encrypted networks")]
    [InlineData("198.18.128.0/17", "tests")]
    public void Some_ranges_are_impossible(string range, string cause) =>
        Assert.Contains(cause, MeshRanges.FaultOf(IPNetwork.Parse(range)), StringComparison.Ordinal);

    [Fact]
    public void The_automatic_ranges_are_possible() => Assert.All(MeshRanges.Automatic, range => Assert.Null(MeshRanges.FaultOf(range)));

    [Fact]
    public void The_setting_of_another_cluster_does_not_count() => Assert.Null(Read("On", cluster: 2));

    [Fact]
    public void Nodes_advertise_the_mesh_from_entering_it_until_they_leave_it() => Assert.Equal(
        [MeshMode.Entering, MeshMode.On, MeshMode.Testing, MeshMode.TestingRange, MeshMode.ChangingRange],
        Enum.GetValues<MeshMode>().Where(mode => new MeshSetting(mode).IsAdvertised));

    private static MeshSetting? Read(string value, UInt128 cluster) =>
        MeshSetting.Of(Snapshot([Setting(A, value, counter: 5, MeshSetting.NameFor(1))]).View, cluster);
}
