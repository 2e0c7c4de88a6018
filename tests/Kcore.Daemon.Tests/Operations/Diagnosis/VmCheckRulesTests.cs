using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Diagnosis;

namespace Kcore.Daemon.Tests.Operations.Diagnosis;

public sealed class VmCheckRulesTests
{
    private static readonly IPAddress Address = IPAddress.Parse("10.250.0.2");
    private static readonly VmNicInfo Nic = new("private", "52:54:00:00:00:01", "10.250.0.2/24", "kt0", "static", "Ready", null);
    private static readonly GuestUsage Idle =
        new("db", 0.1, 1, 0, 0, 0) { Processors = 2, CpuWait = 0.1, Disk = new DiskLoad(0, 0, 0, 0) };
    private static readonly DiskLoad Saturated = new(Read: 0, Written: 100 << 20, Operations: 200, Queue: 8);

    private static readonly VmEvidence Well = new(new VmSummary("vm-1", "db", 2, 1, 1, "Running", null, "node-a", "10.250.0.2"))
    {
        Nics = [new NicAnswer(Nic, Address, Address)],
        Usage = Idle,
    };

    [Fact]
    public void A_VM_without_agent_replica_and_backup_is_well() => Assert.Equal(VmCheck.Ok, VmCheckRules.Of(Well).Verdict.Result);

    [Fact]
    public void A_wrong_address_is_named_and_outweighs_the_load() => Assert.Equal(
        "the guest uses 10.250.0.99 instead of 10.250.0.2 on network private",
        VerdictOf(Well with { Nics = [new NicAnswer(Nic, Address, IPAddress.Parse("10.250.0.99"))], Usage = Idle with { CpuWait = 2 } }));

    [Fact]
    public void The_wait_for_a_CPU_counts_for_each_vCPU() =>
        Assert.EndsWith(" 50 % of the time", VerdictOf(Well with { Usage = Idle with { CpuWait = 1 } }), StringComparison.Ordinal);

    [Fact]
    public void The_guest_that_saturates_a_drive_differs_from_its_victim()
    {
        GuestUsage culprit = Idle with { Disk = Saturated }, victim = Idle with { Disk = new DiskLoad(4096, 0, Operations: 5, Queue: 1) };

        Assert.Matches("^the guest saturates", VerdictOf(Well with { Usage = culprit, Neighbours = [victim] }));
        Assert.Contains("another VM", VerdictOf(Well with { Usage = victim, Neighbours = [culprit] }), StringComparison.Ordinal);
    }

    [Fact]
    public void A_guest_that_has_used_up_its_vCPUs_or_its_memory_is_named()
    {
        Assert.Equal("the guest uses up its vCPUs: 100 %", VerdictOf(Well with { Usage = Idle with { Cpu = 2.1 } }));
        Assert.Equal("the guest uses up its vCPUs: 100 %", VerdictOf(Well with { Usage = Idle with { Cpu = 1.64, CpuWait = 0.36 } }));
        Assert.Matches("^the guest has used up its memory", VerdictOf(Well with { Usage = Idle with { GuestMemoryBytes = 1 } }));
    }

    [Fact]
    public void A_closed_forwarded_port_and_missing_IPv6_are_named()
    {
        var port = new ForwardedPort("private", "8080:db:80/tcp", 8080, "tcp", "db", 80) { Urls = [], LimitedBy = [] };
        NicAnswer silent = Well.Nics[0] with { Ipv6 = IPAddress.Parse("fd00::2") };

        Assert.Matches(@"port 80 \(forwarded from 8080\)", VerdictOf(Well with { Ports = [new PortTrial(port, Accepts: false)] }));
        Assert.Matches("^no check", VerdictOf(Well with { Ports = [new PortTrial(port, Accepts: true)] }));
        Assert.Matches("^the guest does not answer at fd00::2", VerdictOf(Well with { Nics = [silent] }));

        VmEvidence unreachable = Well with { Nics = [Well.Nics[0] with { Used = null }], Ports = [new PortTrial(port, Accepts: false)] };
        Assert.DoesNotContain(VmCheckRules.Of(unreachable).Checks, check => check.Name == "ports");
    }

    [Fact]
    public void A_firewall_group_that_refuses_connections_is_named_without_their_source()
    {
        var refused = new RefusedConnection("closed", "bank", "db", "tcp 22", 3, DateTimeOffset.UnixEpoch, "");

        Assert.Equal(
            "firewall group closed has refused connections to the guest at tcp 22 within the last hour",
            VerdictOf(Well with { Refused = [refused] }));
        Assert.Matches("lets nobody connect", VerdictOf(Well with { Groups = [new VmGroupInfo("closed", [])] }));
    }

    private static string VerdictOf(VmEvidence found) => VmCheckRules.Of(found).Verdict.Text;
}
