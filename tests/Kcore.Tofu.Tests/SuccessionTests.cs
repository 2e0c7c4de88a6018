using Google.Protobuf;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Plugin;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;
using static Kcore.Tofu.Tests.Examples;

namespace Kcore.Tofu.Tests;

public sealed class SuccessionTests
{
    [Fact]
    public void The_plan_names_what_is_lost_detached_and_unchecked() => Assert.Equal(
        [
            "loses: the boot disk, the snapshot 'old', the address 52:54:00:00:00:01, the address 10.0.0.2, the UUID and any TPM",
            "leaves these disks detached: data",
            "deletes it before these values are known and checked: user_data",
            "deletes it before the NICs on these new networks are checked: private",
        ],
        For("{'disks': [{'image': 'new'}], 'user_data': '?'}").Warnings(["old"], ["private"]).Select(text => text.Split("'web' ")[1]));

    [Fact]
    public void Inherited_groups_stay_without_the_attribute_and_a_replacement_names_their_loss()
    {
        Value copy = Observe(Detail with { Spec = Detail.Spec! with { InheritedGroups = "db,office" } });
        Value planned = Plan.Of(VmSchema.Vm, copy, Config.Changed("{'cpu': 3}")).State;

        Assert.Equal("db,office", planned["inherited_groups"].AsText);
        Assert.Null(VmRequests.ForUpdate(copy, planned, Detail.Spec).InheritedGroups);
        Assert.Contains(
            new Succession(copy, Config.Changed("{'inherited_groups': 'db'}")).Warnings([], []),
            text => text.EndsWith("unless inherited_groups names them: office", StringComparison.Ordinal));
    }

    [Fact]
    public void The_stand_in_lacks_only_the_addresses_of_the_predecessor_and_unknown_values()
    {
        CreateVmRequest request = For("""
            {'description': '?', 'disks': [{'image': '?'}, {'name': 'data', 'size_bytes': '?'}, {'name': 'log', 'size_bytes': '1G'}],
             'nics': [{'network': 'private', 'ip': '10.0.0.2'}, {'network': 'private', 'ip': '10.9.9.9'}, {'network': '?'}]}
            """).StandIn([]);

        Assert.Equal([null, "10.9.9.9", null], request.Nics!.Value.Select(nic => nic.Ip));
        Assert.Equal([Succession.Placeholder, "log"], request.Disks!.Value.Select(disk => disk.Image ?? disk.Name));
    }

    [Fact]
    public void The_stand_in_has_a_free_name_that_is_valid_if_that_of_the_successor_is()
    {
        Assert.Equal("web-2", For("{}").StandIn(["web", "web-0", "Web-1"]).Name);
        Assert.All([62, 63, 64], length =>
            Assert.Equal(length > 63, For($"{{'name': '{new string('x', length)}'}}").StandIn([]).Name.Length > 63));
    }

    [Fact]
    public void An_empty_storage_name_is_no_change_of_the_storage()
    {
        const string Disks = "{'disks': [{'image': 'debian-12'}, {'name': 'data', 'size_bytes': '1G', 'storage_name': ''}]}";

        Assert.Null(Record.Exception(For(Disks).CheckDisks));
        Assert.Null(Record.Exception(() => VmRequests.ForUpdate(Created.State, PlanFor(Disks).State, Detail.Spec!)));
    }

    [Fact]
    public void No_empty_disk_takes_the_place_of_one_from_another_origin_or_on_a_node_that_stops_answering()
    {
        var handover = new DiskHandover(new(new SocketEndpoint("/nonexistent"), TimeProvider.System, CancellationToken.None), "here");

        Assert.Empty(Waiting("web-data", "web-data-2"));
        Assert.Throws<ProblemException>(() => Waiting($"web-data-{CreationMark.DigestOf("there")}"));
        Assert.Single(Waiting($"web-data-{CreationMark.DigestOf("here")}"));
        Assert.Throws<ProblemException>(() => Waiting());

        Dictionary<string, DiskInfo> Waiting(params string[] names) => handover.Waiting(
            "web", ["data"], new([.. names.Select(name => new DiskInfo(name, null, "a", "Kept", 1, 1, "") { FormerVm = "web" })], []));
    }

    [Fact]
    public void A_new_VM_gets_no_empty_disk_while_a_silent_node_may_have_its_data()
    {
        var handover = new DiskHandover(new(new SocketEndpoint("/nonexistent"), TimeProvider.System, CancellationToken.None), "here");
        var silent = new DiskReport([], ["node b does not answer"]);
        var left = new DiskInfo($"db-data-{CreationMark.DigestOf("here")}", null, "a", "Kept", 1, 1, "") { FormerVm = "db" };

        Assert.Contains("node b does not answer", Assert.Throws<ProblemException>(() => handover.NodeFor("web", ["data"], silent)).Problem.Details);
        Assert.Null(handover.NodeFor("web", ["data"], new([], [])));
        Assert.Equal("a", handover.NodeFor("db", ["data", "logs"], silent with { Disks = [left] }));

        handover.NoteDeletion("web");

        Assert.Null(handover.NodeFor("web", ["data"], silent));
    }

    [Theory]
    [InlineData("{'name': 'shop'}", "same name")]
    [InlineData("{'name': '?'}", "same name")]
    [InlineData("{'disks': [{'image': 'new'}, {'name': 'data', 'size_bytes': '512M'}]}", "cannot shrink")]
    [InlineData("{'disks': [{'image': 'new'}, {'name': 'data', 'size_bytes': '1G', 'storage_name': 'fast'}]}", "change its storage")]
    public void A_successor_that_could_not_take_a_disk_is_refused(string changes, string reason) =>
        Assert.Contains(reason, Assert.Throws<ProblemException>(For(changes).CheckDisks).Message, StringComparison.Ordinal);

    [Fact]
    public void Private_data_returns_any_baseline_and_successor() => Assert.All(Enumerable.Range(1, 100), seed =>
    {
        Value config = new RandomValues(seed, hasUnknowns: true).Config(VmSchema.Vm);
        Value state = new RandomValues(seed, hasUnknowns: false).Object(VmSchema.Vm).With("description", "\0");
        var baseline = ByteString.CopyFrom(JsonValues.WriteState(VmSchema.Vm, state));

        ByteString both = PrivateData.WithSuccessor(baseline, config);

        Assert.Equal((baseline, config), (PrivateData.BaselineOf(both), PrivateData.SuccessorOf(VmSchema.Vm, both)));
        Assert.Equal((baseline, Value.Null), (PrivateData.BaselineOf(baseline), PrivateData.SuccessorOf(VmSchema.Vm, baseline)));
    });

    private static Succession For(string changes) => new(Observe(Detail), Config.Changed(changes));
}
