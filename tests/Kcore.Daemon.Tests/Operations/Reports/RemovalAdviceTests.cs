using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Reports;

public sealed class RemovalAdviceTests
{
    private static readonly ProtectionFact Row = new(1, "db", Owner: B, Copy: C, IsComplete: false, IsClaimed: false);

    [Fact]
    public void A_VM_that_is_just_failing_over_is_neither_restored_nor_given_up()
    {
        CatalogSnapshot now = With(Row with { Owner = A, Copy = B }, Vm(B, VmFact(1, "db")));
        Assert.Equal("kctl get vms", RemovalAdvice.ForDead(B, now).Next.Command);
        Assert.Equal("kctl get vms", RemovalAdvice.ForRefusal(B, now).Next.Command);
    }

    [Fact]
    public void Neither_node_of_a_VM_that_is_down_is_removed_even_if_the_replica_is_outdated() => Assert.All([B, C], node =>
    {
        Assert.Equal("kctl get vms", RemovalAdvice.ForDead(node, With(Row)).Next?.Command);
        Assert.Equal("kctl failover vm db", RemovalAdvice.ForRefusal(node, With(Row)).Next?.Command);
    });

    [Fact]
    public void A_node_is_removed_when_no_replica_can_save_a_VM() => Assert.All(
        [With(Row with { Owner = A, Copy = B }), With(Row with { Ending = ReplicationEnd.Deleted }), With(Row, Removed(C))],
        now =>
        {
            Assert.Equal("kctl node remove node-b", RemovalAdvice.ForDead(B, now).Next?.Command);
            Assert.Equal("kctl node remove node-b --force", RemovalAdvice.ForRefusal(B, now).Next?.Command);
        });

    [Fact]
    public void No_view_promises_a_failover_with_a_replica_that_its_node_reports_as_unusable()
    {
        ProtectionFact row = Row with { Copy = A, IsComplete = true };
        var fact = new FindingFact(0, "vms", Severity.Warning, "it is so", null) { Kind = "replica-unusable", Object = "vm/db" };
        CatalogEntry vm = Vm(B, VmFact(1, "db")), finding = Entry(A, FactKeys.Finding(0), FactKind.Finding, FactCodec.Encode(fact));
        static (string, string?, string) ViewsOf(CatalogSnapshot now)
        {
            AffectedVm fate = Assert.Single(new VmFates(now, []).Of(B, hostAnswers: false));
            return (fate.State, fate.Action?.Command, RemovalAdvice.ForRefusal(B, now).Next.Command);
        }

        Assert.Equal(("failing-over", null, "kctl failover vm db"), ViewsOf(With(row, vm)));
        Assert.Equal(("down", "kctl failover vm db", "kctl failover vm db"), ViewsOf(With(row with { IsComplete = false }, vm)));
        Assert.Equal(("down", null, "kctl node remove node-b --force"), ViewsOf(With(row, vm, finding)));
    }

    [Fact]
    public void A_refused_removal_mentions_a_restore_only_if_the_node_has_a_VM()
    {
        ProtectionFact ended = Row with { Ending = ReplicationEnd.Unprotected };
        Assert.Contains("kctl restore vm db --from", RemovalAdvice.ForRefusal(B, With(ended, Vm(B, VmFact(1, "db")))).Text, StringComparison.Ordinal);
        Assert.DoesNotContain("restore", RemovalAdvice.ForRefusal(B, With(ended, Vm(A, VmFact(1, "db")))).Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db", "i-1", "kctl restore vm db --schedule nightly")]
    [InlineData("db", null, "kctl restore vm db --schedule nightly")]
    [InlineData("old-name", "i-1", "kctl restore vm db --schedule nightly")]
    [InlineData("db", "i-2", "kctl node remove node-b")]
    public void A_VM_with_a_scheduled_backup_is_restored_before_its_node_is_removed(string name, string? instance, string next)
    {
        var spec = new CreateBackupRequest { Name = "nightly", To = "/mnt/my backups", At = "01:00", Nodes = ["node-b"] };
        LocalWrite backup = FactCodec.Publish(new BackupFact("nightly", name, "node-b") { Made = DateTimeOffset.UnixEpoch.AddDays(1), Instance = instance });
        CatalogSnapshot now = With(
            Row with { Ending = ReplicationEnd.Unprotected },
            CurrentNode(A),
            Vm(B, VmFact(1, "db") with { Instance = "i-1" }),
            Setting(A, new BackupSchedule(spec, DateTimeOffset.UnixEpoch).Text, 1, BackupSchedule.SettingOf("nightly")),
            Entry(B, backup.Key, (FactKind)backup.Kind, backup.Value));

        Assert.Equal(next, RemovalAdvice.ForDead(B, now).Next?.Command);
        Assert.StartsWith(next, RemovalAdvice.ForRefusal(B, now).Next.Command, StringComparison.Ordinal);
    }

    private static CatalogSnapshot With(ProtectionFact row, params CatalogEntry[] more) => Snapshot(
        [Entry(NodeId.Raft, FactKeys.Protection(row.Vm), FactKind.Protection, FactCodec.Encode(row)), .. more],
        Member(A),
        Member(B, MemberStatus.Dead),
        Member(C, MemberStatus.Dead));
}
