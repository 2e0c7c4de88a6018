using System.Collections.Concurrent;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Remembers, for each replica on this node, since when and how often its owner has been silent.</summary>
internal sealed class SilentOwners
{
    private readonly ConcurrentDictionary<UInt128, TimeSpan> _silentSince = [];
    private readonly ConcurrentDictionary<UInt128, OwnerAbsences> _absences = [];

    /// <returns>As <see cref="ReplicaInputs.OwnerSilentSince"/>.</returns>
    public TimeSpan? NoteSilence(VmRecord vm, bool isOwnerAlive)
    {
        if (isOwnerAlive)
        {
            _silentSince.TryRemove(vm.Id, out _);
            return null;
        }

        return _silentSince.GetOrAdd(vm.Id, Host.Uptime);
    }

    public void NoteClaim(VmRecord vm, ReplicaInputs inputs, CatalogSnapshot now)
    {
        if (AbsencesOf(vm, now) is { } known)
        {
            _absences[vm.Id] = known.After(inputs);
        }
    }

    /// <inheritdoc cref="OwnerAbsences.AreFrequent"/>
    public bool IsUnsteady(VmRecord vm, CatalogSnapshot now) =>
        AbsencesOf(vm, now)?.AreFrequent(now.View.Protections[vm.Id], Host.Uptime) == true;

    public void Forget(VmRecord vm)
    {
        _silentSince.TryRemove(vm.Id, out _);
        _absences.TryRemove(vm.Id, out _);
    }

    /// <returns>Null if the VM has no row, or its owner is no member.</returns>
    private OwnerAbsences? AbsencesOf(VmRecord vm, CatalogSnapshot now)
    {
        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Id);
        if (row is null || now.MemberOf(row.Owner) is not { } owner)
        {
            return null;
        }

        OwnerAbsences? known = _absences.GetValueOrDefault(vm.Id);
        return known?.Owner == owner.Id && known.Epoch == owner.Epoch ? known : new OwnerAbsences(owner.Id, owner.Epoch);
    }
}
