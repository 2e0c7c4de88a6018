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

    private static string VerdictOf(VmEvidence found) => VmCheckRules.Of(found).Verdict.Text;
}
