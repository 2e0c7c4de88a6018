using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The finding that tells all nodes the verdict of <see cref="ReplicaStore.AgeOf"/> while the owner of a VM is dead.</summary>
internal static class UnusableReplica
{
    public static FindingKey KeyOf(ProtectionFact row) => FindingKinds.ReplicaUnusable.KeyOf(row.Name);

    public static bool IsReported(ProtectionFact row, CatalogView view) => KeyOf(row) is var key
        && (view.Origins.GetValueOrDefault(row.Copy)?.Findings ?? []).Any(f => f.Kind == key.Kind && f.Object == key.Object);
}
