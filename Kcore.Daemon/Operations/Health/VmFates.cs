using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Tells what has happened to each VM of a dead node. Pure.</summary>
/// <param name="findings">The nodes of the replicas report the VMs that do not fail over by themselves.</param>
internal sealed class VmFates(CatalogSnapshot now, ImmutableArray<FindingInfo> findings)
{
    public const string FailingOver = "failing-over";

    private const int NamesMax = 30;

    /// <summary>The words for one VM and for several, with the most urgent state first.</summary>
    private static readonly (string State, string One, string Several)[] Texts =
    [
        ("down", "is down", "are down"),
        (FailingOver, "is failing over to node", "are failing over to node"),
        ("restarted", "has restarted on node", "have restarted on node"),
        ("restored", "was restored on node", "were restored on node"),
        ("unknown", "probably still runs, because the host answers pings", "probably still run, because the host answers pings"),
        ("moved", "is stopped, and is now on node", "are stopped, and are now on node"),
        ("stopped", "was stopped, and cannot start without its node", "were stopped, and cannot start without their node"),
    ];

    private readonly ILookup<string, HostedVm> _live =
        now.View.Vms.Where(vm => now.MemberOf(vm.Node) is { IsActive: true }).ToLookup(vm => vm.Fact.Name, StringComparer.Ordinal);

    /// <summary>A VM keeps its id when it fails over, and can then be renamed.</summary>
    private readonly ILookup<UInt128, string> _names =
        now.View.Vms.Where(vm => now.MemberOf(vm.Node) is { IsActive: true }).ToLookup(vm => vm.Fact.Id, vm => vm.Fact.Name);

    public static int UrgencyOf(AffectedVm vm) => Array.FindIndex(Texts, t => t.State == vm.State);

    public static bool IsFate(AffectedVm vm) => vm.Text is not null && UrgencyOf(vm) >= 0;

    /// <summary>Returns one line for all VMs with the same fate, and one for each VM that has a command.</summary>
    public static IEnumerable<string> Lines(IEnumerable<AffectedVm> vms) =>
        from vm in vms
        orderby UrgencyOf(vm)
        group vm.Name by (vm.State, vm.Node, Advice: vm.Action?.ToString()) into same
        select Sentence([.. same], same.Key.State, same.Key.Node) + (same.Key.Advice is { } advice ? $": {advice}" : "");

    /// <param name="hostAnswers">Whether only the daemon of the node is gone. Its guests then keep running.</param>
    public IEnumerable<AffectedVm> Of(NodeId node, bool hostAnswers) =>
        from last in now.View.Origins.GetValueOrDefault(node)?.Vms ?? []
        let vm = last.Fact with { Name = _names[last.Fact.Id].FirstOrDefault(last.Fact.Name) }
        orderby vm.Name
        let fate = FateOf(vm, hostAnswers)
        select new AffectedVm(vm.Name, fate.State)
        {
            Node = fate.Node,
            Text = Sentence([vm.Name], fate.State, fate.Node),
            Action = fate.Next,
        };

    private static string Sentence(string[] names, string state, string? node)
    {
        (_, string one, string several) = Array.Find(Texts, t => t.State == state);
        string list = string.Join(", ", names.Take(NamesMax)) + (names.Length > NamesMax ? $" and {names.Length - NamesMax} more" : "");
        string? place = state == "down" && node is not null ? $"after a failover to node {node}" : node;
        return $"{(names.Length == 1 ? $"VM {list} {one}" : $"VMs {list} {several}")} {place}".TrimEnd();
    }

    private (string State, string? Node, Remedy? Next) FateOf(VmFact vm, bool hostAnswers)
    {
        if (_live[vm.Name].FirstOrDefault(v => v.Fact.Id == vm.Id || (v.Fact.Instance ?? vm.Instance) == vm.Instance) is { Fact: { } successor } taken)
        {
            string node = now.NameOf(taken.Node);
            return successor.State switch
            {
                _ when successor.Id != vm.Id =>
                    ("restored", node, successor.State == VmState.Stopped && vm.State != VmState.Stopped ? Remedy.Start(vm.Name) : null),
                VmState.Starting => (FailingOver, node, null),
                VmState.Failed or VmState.Paused => ("down", node, Remedy.ShowVm(vm.Name)),
                VmState.Stopped when vm.State == VmState.Stopped => ("moved", node, null),
                _ => ("restarted", node, null),
            };
        }

        FindingInfo? stranded = findings.FirstOrDefault(f => f.Is(FindingKinds.VmStranded) && f.Vms is [var only] && only.Name == vm.Name);
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id) is { Ending: ReplicationEnd.None } found ? found : null;
        NodeId? heir = row is null ? null : now.MemberOf(row.Owner) is { IsActive: true } ? row.Owner : row.IsComplete ? row.Copy : null;
        bool isUsable = row is not null && !UnusableReplica.IsReported(row, now.View);
        bool mayFailOver = isUsable && stranded is null && !findings.Any(f => f.Check == FindingKinds.QuorumLost.Check);
        return mayFailOver && heir is { } next && now.MemberOf(next) is { IsActive: true } ? (FailingOver, now.NameOf(next), null)
            : vm.State is VmState.Stopped or VmState.Failed ? ("stopped", null, stranded?.Action)
            : hostAnswers && row is not { IsComplete: true } ? ("unknown", null, null)
            : isUsable && stranded is null && now.MemberOf(row!.Copy) is { IsActive: true } ? ("down", null, Remedy.FailOver(vm.Name))
            : ("down", null, stranded?.Action ?? RestoreAdvice.CommandFor(vm, now));
    }
}
