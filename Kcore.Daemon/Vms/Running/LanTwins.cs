using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Finds out whether a VM already runs elsewhere in its LAN. Another cluster may have restored it while this host was off, and no log tells
/// of that. The LAN is asked before the first start of each VM that this daemon has found. After an answer, the VM stays off until a user
/// starts it, because the other guest is also silent while it reboots.
/// </summary>
internal sealed class LanTwins(VmTable table, VmNics nics, HomeNamespace home, TimeProvider time)
{
    private ImmutableHashSet<UInt128> _unchecked = [.. table.Current.Current.Records.Values.Where(v => v.IsHere).Select(v => v.Id)];

    /// <summary>Returns why a VM that should run must stay off, or null.</summary>
    public static string? ReasonOf(VmRecord vm) => vm is { IsWanted: true, Twin: { } twin } && twin.Starts == vm.Starts
        ? $"it runs elsewhere: a machine in network '{twin.Network}' has answered with its MAC and its address {twin.Address} "
            + $"(when that one is off for good: {Remedy.Start(vm.Name)})"
        : null;

    /// <summary>Whether the LAN must be asked before the VM starts.</summary>
    public bool IsDue(VmRecord vm) =>
        vm is { IsWanted: true, Phase: VmPhase.Ready }
        && (vm.Twin is { } twin ? twin.Starts != vm.Starts : Volatile.Read(ref _unchecked).Contains(vm.Id))
        && KnownInLan(vm).Any();

    /// <summary>Whether the devices for <see cref="FindAsync"/> exist.</summary>
    public bool CanAsk(VmRecord vm) => KnownInLan(vm).All(nic => nic.State == nameof(ObjectState.Ready));

    /// <summary>Returns null if no LAN has answered. A guest on this node answers too.</summary>
    public async Task<LanTwin?> FindAsync(VmRecord vm, CancellationToken token)
    {
        LanTwin?[] found = await Task.WhenAll(KnownInLan(vm).Select(async nic =>
        {
            string address = AddressOf(nic)!;
            var question = new LanQuestion(nic.Bridge, PhysicalAddress.Parse(nic.Mac), IPAddress.Parse(address));
            return await question.IsAnsweredAsync(home, time, token) ? new LanTwin(nic.Network, address, vm.Starts) : null;
        }));
        return Array.Find(found, twin => twin is not null);
    }

    /// <summary>Stores the result of the search, or null for a VM that needs none.</summary>
    public void Settle(VmRecord vm, LanTwin? twin)
    {
        if (vm.Twin != twin)
        {
            table.Change(vm, v => v with { Twin = twin });
        }

        ImmutableInterlocked.Update(ref _unchecked, ids => ids.Remove(vm.Id));
    }

    private static string? AddressOf(NicInfo nic) => nic.Address?.Split('/')[0] ?? nic.LearntAddress;

    private IEnumerable<NicInfo> KnownInLan(VmRecord vm) =>
        vm.Nics.Where(nic => nic is { Stage: VmNicStage.Attached, IsLinkDown: not true })
            .Select(nic => nics.Of(vm, nic)).OfType<NicInfo>()
            .Where(nic => AddressOf(nic) is not null && nics.IsInLan(nic));
}
