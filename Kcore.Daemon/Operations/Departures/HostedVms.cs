using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Departures;

/// <summary>Finds the VMs that prevent a node from leaving its cluster.</summary>
internal static class HostedVms
{
    /// <summary>Names of the VMs that a node has published, in ordinal order. Works for removed nodes, too.</summary>
    public static ImmutableArray<string> NamesOf(NodeId node, CatalogView view) =>
        [.. (view.Origins.GetValueOrDefault(node)?.Vms ?? []).Select(v => v.Fact.Name).Order(StringComparer.Ordinal)];

    /// <summary>Returns the error for a node that has VMs, or null if it has none.</summary>
    public static RefusedException? Refusal(LocalNode self, CatalogSnapshot now)
    {
        ImmutableArray<string> names = NamesOf(self.Id, now.View);
        return names.IsEmpty ? null : Errors.Precondition(
            $"node {self.Name} hosts {names.Length} VM{(names.Length == 1 ? "" : "s")}",
            Removal(self.Id, names[0], now), [.. names.Select(n => $"VM {n}"), "--force leaves the VMs without a network"]);
    }

    /// <summary>Returns the next command that is needed to take a VM from its node: stop it, and then move it if its networks exist elsewhere, or delete it.</summary>
    private static Remedy Removal(NodeId node, string name, CatalogSnapshot now)
    {
        VmFact vm = now.View.Origins[node].Vms.First(v => v.Fact.Name == name).Fact;
        bool isLocal = now.View.Nics.Any(n => vm.Attachments.Contains(n.Fact.AttachmentId) && now.View.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Spec.Type == NetworkType.Nat);
        string? other = now.OtherNode(node, preferred: now.NodeWithReplicaOf(vm.Id));
        return vm.State is not (VmState.Stopped or VmState.Failed) ? Remedy.Stop(name)
            : !isLocal && other is not null ? Remedy.Migrate(name, other)
            : Remedy.Run($"kctl delete vm {name}");
    }
}
