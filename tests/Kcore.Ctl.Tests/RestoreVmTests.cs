using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Restores;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class RestoreVmTests
{
    [Fact]
    public void A_NIC_on_another_network_loses_only_its_address()
    {
        VmNicRequest first = new() { Network = "private", Model = "virtio", MacAddress = "52:54:00:00:00:01", Ip = "10.0.0.5" };
        VmNicRequest second = new() { Network = "dmz" };

        Assert.Equal(["10", null], ((string[])["lan", "lab"]).Select(to => VmReturn.NicsOf([new() { Network = "lan", Vlans = "10" }], [to], false)[0].Vlans));
        Assert.Equal<VmNicRequest>([first, second], VmReturn.NicsOf([first, second], [], isClone: false));
        Assert.Equal<VmNicRequest>([first with { Network = "lab", Ip = null }], VmReturn.NicsOf([first, second], ["lab"], isClone: false));
        Assert.Equal<VmNicRequest>([first with { Ip = null, MacAddress = null }, second], VmReturn.NicsOf([first], ["private", "dmz"], isClone: true));
    }

    [Theory]
    [InlineData("8081:shop:80/tcp", "8081:shop:80/tcp")]
    [InlineData("node-b:8081:shop:80/tcp", "node-b:8081:shop:80/tcp")]
    [InlineData("lost:53:dns:53/udp", "node-a:53:dns:53/udp")]
    public void A_port_of_a_lost_node_is_published_on_the_node_of_the_VM(string rule, string expected) =>
        Assert.Equal(expected, NetworkReturn.OnPresentNode(rule, "node-a", ["node-a", "node-b"]));

    [Fact]
    public void A_VM_needs_its_groups_and_those_that_their_rules_name()
    {
        CreateGroupRequest db = new() { Name = "db", Members = ["db-*"], Allow = ["web:5432"] }, web = new() { Name = "web", Members = ["web-01"] };
        ImmutableArray<CreateGroupRequest> all = [db, web, new() { Name = "mail", Members = ["db"] }];

        Assert.Equal<CreateGroupRequest>([db, web], GroupReturn.Needed(all, new GroupedGuest("db-01", []).GroupsIn(all)));
    }

    [Fact]
    public void A_manifest_is_applied_without_the_VMs_of_a_node_that_is_down()
    {
        string file = Path.GetTempFileName();
        File.WriteAllText(
            file, "- {kind: VM, metadata: {name: app}, spec: {targetNode: node-c}}\n- {kind: VM, metadata: {name: web-01}, spec: {targetNode: node-a}}");
        FakeDaemon? serving = null;
        using FakeDaemon daemon = serving = new FakeDaemon(request => request.StartsWith("GET", StringComparison.Ordinal)
            ? Reply("""[{"id":"3","name":"node-c","address":"192.0.2.3","status":"dead","role":"voter","vxlanDisabled":false,"networks":0,"version":"1"}]""")
            : serving!.LastBody.Contains("node-c", StringComparison.Ordinal) ? Reply(Samples.Problem("Unavailable"), 503)
            : Reply(Samples.VmCreated));
        using var kctl = new Kctl();

        ExitCode code = kctl.Invoke(daemon.Path, "apply", "-f", file);

        File.Delete(file);
        Assert.Equal(ExitCode.Partial, code);
        Assert.Single(daemon.Requests, "POST /v1/vms?update=true");
        Assert.Contains("created VM 'web-01'", kctl.Out, StringComparison.Ordinal);
        Assert.Contains("VM 'app' on node node-c", kctl.Error, StringComparison.Ordinal);
    }

    /// <summary>The first node of a new cluster refuses every protection. Another one refuses only itself as the place of the copy.</summary>
    [Theory]
    [InlineData(0, true, "node-b")]
    [InlineData(1, true, null)]
    [InlineData(2, null, null)]
    public void A_VM_returns_with_as_much_protection_as_is_possible(int refusals, bool? protect, string? copyOn)
    {
        int left = refusals;
        var asked = new CreateVmRequest { Name = "db-01", Protect = true, CopyOn = "node-b" };

        (CreateVmRequest possible, Problem? reason) = VmReturn.Protectable(asked, _ =>
        {
            if (left-- > 0)
            {
                throw new ProblemException(new Problem(ErrorCode.FailedPrecondition, "it is so", [], null));
            }
        });

        Assert.Equal(asked with { Protect = protect, CopyOn = copyOn }, possible);
        Assert.Equal(refusals == 0 ? null : "it is so", reason?.Message);
    }
}
