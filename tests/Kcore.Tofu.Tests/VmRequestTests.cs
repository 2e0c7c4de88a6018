using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;
using static Kcore.Tofu.Tests.Examples;

namespace Kcore.Tofu.Tests;

public sealed class VmRequestTests
{
    private const string Boot = "'disks':[{'image':'debian-12'}]";

    [Theory]
    [InlineData("{'cpu': 4}", $"'cpu':4,{Boot}")]
    [InlineData("{'protect': false}", $"{Boot},'protect':false")]
    [InlineData("{'labels': {'env': 'prod'}}", $"'labels':{{'env':'prod','tofu':'123'}},{Boot}")]
    [InlineData("{'after': 'db'}", $"{Boot},'after':'db','afterTimeoutSeconds':300")]
    [InlineData("{'shutdown_timeout_seconds': 600}", $"{Boot},'shutdownTimeoutSeconds':600")]
    [InlineData("{'target_node': 'node-b'}", $"{Boot},'targetNode':'node-b'")]
    public void An_update_sends_only_what_changes(string changes, string members) =>
        Assert.Equal($"{{'name':'web',{members}}}", Text(VmRequests.ForUpdate(Created.State, PlanFor(changes).State, Detail.Spec!)));

    [Fact]
    public void An_update_removes_a_text_with_the_value_that_the_daemon_expects()
    {
        Value prior = Created.State.Changed("{'description': 'shop', 'after': 'db', 'after_timeout_seconds': 60, 'password_hash': '$6$x'}");

        Assert.Equal(
            $"{{'name':'web','description':'',{Boot},'passwordHash':'!','after':''}}",
            Text(VmRequests.ForUpdate(prior, Plan.Of(VmSchema.Vm, prior, Config).State, Detail.Spec!)));
    }

    [Fact]
    public void A_disk_with_another_storage_is_moved()
    {
        Value planned = PlanFor("{'disks': [{'image': 'debian-12'}, {'name': 'data', 'size_bytes': '1G', 'storage_name': 'fast'}]}").State;

        Assert.Equal([("data", "fast")], VmRequests.MovedDisks(Created.State, planned));
        Assert.Empty(VmRequests.MovedDisks(planned, planned));
    }

    [Theory]
    [InlineData("{'name': 'shop'}", "must be stopped")]
    public void A_change_without_a_dry_run_is_refused_by_the_provider(string changes, string reason) => Assert.Contains(
        reason,
        Assert.Throws<ProblemException>(() => VmRequests.ForUpdate(Created.State, PlanFor(changes).State, Detail.Spec!)).Message,
        StringComparison.Ordinal);

    [Fact]
    public void Only_a_data_disk_that_has_left_the_configuration_is_detached() => Assert.Equal(
        ["data"], VmRequests.RemovedDisks(Created.State, PlanFor("{'disks': [{'image': 'debian-12'}, {'name': 'logs', 'size_bytes': '1G'}]}").State));

    [Fact]
    public void The_mark_of_a_new_VM_depends_on_its_configuration_and_its_origin_but_not_on_its_secrets()
    {
        Assert.Equal(MarkFor("{}"), MarkFor("{'memory_bytes': '4G', 'password_hash': '$6$x', 'user_data': '#cloud-config'}"));
        Assert.NotEqual(MarkFor("{}"), MarkFor("{'cpu': 3}"));
        Assert.NotEqual(MarkFor("{}"), MarkFor("{}", "staging"));

        static string MarkFor(string changes, string origin = "default") =>
            CreationMark.Of(CreationMark.AddTo(VmRequests.ForCreation(Plan.Of(VmSchema.Vm, Value.Null, Config.Changed(changes)).State), origin))!;
    }

    [Fact]
    public void A_VM_changes_only_its_own_port_rules()
    {
        Value planned = PlanFor("{'nics': [{'network': 'private', 'publish': ['node-a:53:53/udp']}, {'network': 'private', 'publish': ['443:443']}]}").State;
        var ports = VmPorts.Of(Detail.Summary, Created.State, planned, new ObservedVm(Detail).NicName);

        ChangeNetworkRequest change = Assert.Single(ports.Changes(Networks, [])).Change;

        Assert.Equal("node-a:53:web:53/udp 443:web--nic2:443/tcp", string.Join(' ', change.Publish!.Value));
        Assert.Equal("8080:web:80/tcp", Assert.Single(change.Unpublish!.Value));
    }

    [Fact]
    public void Ports_on_a_missing_network_are_refused_unless_the_plan_creates_it()
    {
        var ports = VmPorts.Of(Detail.Summary, Value.Null, Created.State, new ObservedVm(Detail).NicName);

        Assert.Empty(ports.Changes(new NetworkSpecs([]), ["private"]));
        Assert.Throws<ProblemException>(() => ports.Changes(new NetworkSpecs([]), []).ToArray());
    }

    [Fact]
    public void A_VM_is_found_by_its_identity_and_one_on_a_dead_node_is_an_error()
    {
        VmSummary lost = Detail.Summary with { State = "Unknown" }, renamed = Detail.Summary with { Name = "shop", Node = "node-b" };

        Assert.Equal("shop", VmFinder.NameOf("i-1", [lost, renamed]));
        Assert.Null(VmFinder.NameOf("i-1", [Detail.Summary with { InstanceId = "i-2" }]));
        Assert.Equal("VM 'web' is on node node-a, which does not answer", Assert.Throws<ProblemException>(() => VmFinder.NameOf("i-1", [lost])).Message);
    }

    private static string Text(CreateVmRequest request) => JsonSerializer.Serialize(request, ApiJson.Default.CreateVmRequest).Replace('"', '\'');
}
