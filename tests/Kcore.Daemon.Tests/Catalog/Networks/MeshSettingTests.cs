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

        Assert.Equal(["", "Preparing", "Entering", "On", "Testing", "Leaving", "Undoing"], values);
        Assert.Equal("mesh/0000000000000000000000000000002a", MeshSetting.NameFor(42));
    }

    [Fact]
    public void The_setting_of_another_cluster_does_not_count() => Assert.Null(Read("On", cluster: 2));

    [Fact]
    public void Nodes_advertise_the_mesh_from_entering_it_until_they_leave_it() => Assert.Equal(
        [MeshMode.Entering, MeshMode.On, MeshMode.Testing], Enum.GetValues<MeshMode>().Where(mode => new MeshSetting(mode).IsAdvertised));

    private static MeshSetting? Read(string value, UInt128 cluster) =>
        MeshSetting.Of(Snapshot([Setting(A, value, counter: 5, MeshSetting.NameFor(1))]).View, cluster);
}
