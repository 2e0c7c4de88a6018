using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// What must be read, compared and changed in a kernel that has matched a wanted state: the differences of the next state, or the devices
/// that the kernel has reported. The work of the kernel therefore does not depend on the number of NICs or nodes.
/// </summary>
internal sealed record PartialChange
{
    /// <summary>The new NICs of this node. A changed NIC is removed and added.</summary>
    public ImmutableArray<WantedNetwork> Added { get; private init; } = [];

    public ImmutableArray<WantedNetwork> Removed { get; private init; } = [];

    public ImmutableArray<WantedNetwork> NewOverlays { get; private init; } = [];

    /// <summary>The devices to read, including those that must not exist.</summary>
    public ImmutableArray<string> Devices { get; private init; } = [];

    /// <summary>The wanted objects of <see cref="Devices"/>, with one device in each part.</summary>
    public ImmutableArray<WantedNetwork> Parts { get; private init; } = [];

    /// <summary>The objects that <see cref="Devices"/> had in the earlier state.</summary>
    public ImmutableArray<WantedNetwork> OldParts { get; private init; } = [];

    public ElementChange Elements { get; private init; } = ElementChange.None;

    /// <summary>The steps for other nodes and their NICs (<see cref="RemoteSteps"/>).</summary>
    public ImmutableArray<DataplaneStep> Remote { get; private init; } = [];

    /// <summary>True if the firewall of another program may now drop other packets that Kcore needs.</summary>
    public bool NeedsOtherPackets { get; private init; }

    /// <summary>True if the kernel needs no change: other nodes have come or gone, and this one has no tunnels.</summary>
    public bool IsEmpty => Added.IsEmpty && Devices.IsEmpty && Elements.IsEmpty && Remote.IsEmpty;

    private bool IsRepair { get; init; }

    /// <summary>Returns null if the difference needs a comparison with other parts of the state.</summary>
    public static PartialChange? Between(DesiredState before, DesiredState now)
    {
        if (!before.IsForSameNode(now.Node) || (before.DeletionsHeldBack ?? now.DeletionsHeldBack) is not null)
        {
            return null;
        }

        ImmutableArray<WantedNetwork> overlays = OverlaysAfter(before, now);
        WantedNetwork[] kept = [.. now.Networks.Where(n => !overlays.Contains(n, ReferenceEqualityComparer.Instance))];
        if (kept.Length != before.Networks.Length || !overlays.All(o => StandsAlone(o, before)))
        {
            return null;
        }

        var handlers = new RemoteSteps(before, now);
        List<WantedNetwork> added = [], removed = [];
        foreach ((WantedNetwork old, WantedNetwork wanted) in before.Networks.Zip(kept).Where(n => !AreSame(n.First, n.Second)))
        {
            var nics = new ListChange<WantedNetwork>(old.Nics, wanted.Nics);
            WantedNetwork[] from = [.. nics.Old], to = [.. nics.New];
            WantedNetwork[] gone = [.. from.Except<WantedNetwork>(to, ReferenceEqualityComparer.Instance)];
            WantedNetwork[] come = [.. to.Except<WantedNetwork>(from, ReferenceEqualityComparer.Instance)];
            if (!TryHandle(handlers, old, wanted, gone.Concat(come)))
            {
                return null;
            }

            removed.AddRange(gone);
            added.AddRange(come);
        }

        ImmutableArray<DataplaneStep>? remote = handlers.ToSteps();
        if (remote is null || !added.Concat(removed).All(n => n.IsSeparable))
        {
            return null;
        }

        PartialChange change = Of([.. added], [.. removed], overlays) with
        {
            Elements = ElementChange.Between(before, now, removed, added, overlays),
            Remote = remote.Value,
            NeedsOtherPackets = !overlays.IsEmpty || !before.NftShared.SequenceEqual(now.NftShared),
        };

        // The port of a guest with rules must be deleted before its elements. The device of another program stays after its NIC, and only
        // a complete read lists it as a port again.
        bool needsAll = change.OldParts.Any(n => n.Nic!.Filter is not null) || AdoptedOf(removed).Except(AdoptedOf(added)).Any();

        // A difference without any effect on the kernel can still change the status, which only a complete pass computes.
        bool isUnexplained = change is { IsEmpty: true, NeedsOtherPackets: false } && !handlers.HasChanges;
        return needsAll || isUnexplained ? null : change;
    }

    /// <param name="nics">The changed NICs of this node.</param>
    private static bool TryHandle(RemoteSteps handlers, WantedNetwork old, WantedNetwork wanted, IEnumerable<WantedNetwork> nics)
    {
        if (old.Of is null || wanted.Of is null)
        {
            return wanted.Nft?.Overlay == TransitIntent.Name && old.Overlay is null && handlers.TryAddTransit(old, wanted);
        }

        // Whether guests get out is read only for networks that have some, so the first and the last one need a complete read.
        (WantedNetwork before, WantedNetwork now) = (old.Overlay!.Own, wanted.Overlay!.Own);
        return old.Nics.IsEmpty == wanted.Nics.IsEmpty
            && (ReferenceEquals(before, now) || before.HasSameObjects(now))
            && handlers.TryAddOverlay(old.Of, wanted.Of, nics.Select(nic => nic.Nic!));
    }

    /// <summary>Returns the comparison of some devices of overlays and of their NICs with a state that has not changed.</summary>
    public static PartialChange Repair(DesiredState desired, IEnumerable<string> devices)
    {
        HashSet<string> names = [.. devices];
        ImmutableArray<WantedNetwork> parts =
        [
            .. from overlay in desired.Networks
               where overlay.Of is { } of && (names.Contains(of.Bridge) || names.Contains(of.VxlanDevice))
               from link in overlay.Links
               where names.Contains(link.Value.Name)
               select PartOf(overlay, link, overlay.Nics.Where(n => !names.Contains(n.Nic!.Device))),
            .. names.Select(desired.NicOf).OfType<WantedNetwork>(),
        ];
        return new PartialChange { Devices = [.. names], Parts = parts, OldParts = parts, IsRepair = true };
    }

    /// <summary>
    /// False if a repair has found damage that can reach other devices. An unknown entry may have been taken from another port, and a
    /// deleted bridge has released its ports.
    /// </summary>
    public bool Covers(DataplanePlan plan, ObservedState seen) => !IsRepair
        || (!plan.Steps.Any(step => step is DataplaneStep.RemoveEntry or DataplaneStep.DeleteLink)
            && Parts.All(part => seen.Indexes.ContainsKey(part.Links[0].Value.Master ?? DeviceOf(part))));

    /// <summary>The wanted state of <see cref="Parts"/> alone, without <see cref="Elements"/>.</summary>
    public DesiredState Wanted(DesiredState whole) =>
        new() { Node = whole.Node, Networks = [.. Parts.Select(n => n with { Nft = null })] };

    /// <summary>Returns an intent whose overlays have only the NICs of <see cref="Parts"/>.</summary>
    public DataplaneIntent Narrow(DataplaneIntent whole)
    {
        ILookup<string, LocalNicIntent> nics =
            Parts.Where(p => p.Nic is not null).ToLookup(p => p.Links[0].Origin.Overlay, p => p.Nic!, StringComparer.Ordinal);
        return whole with
        {
            Overlays = [.. whole.Overlays.Where(o => nics.Contains(o.Name)).Select(o => o with { LocalNics = [.. nics[o.Name]] })],
        };
    }

    /// <summary>Returns the neighbour entries of the NICs among the parts.</summary>
    public static IEnumerable<Neighbour> Neighbours(ImmutableArray<WantedNetwork> parts) =>
        parts.Where(p => p.Nic is not null).SelectMany(n => n.Neighbours).Select(n => n.Value);

    /// <summary>Leaves out the device of a NIC that only has other rules.</summary>
    private static PartialChange Of(
        ImmutableArray<WantedNetwork> added, ImmutableArray<WantedNetwork> removed, ImmutableArray<WantedNetwork> overlays)
    {
        HashSet<string> same =
        [
            .. from old in removed
               join nic in added on DeviceOf(old) equals DeviceOf(nic)
               where (old with { Nft = nic.Nft }).HasSameObjects(nic)
               select DeviceOf(nic),
        ];
        ImmutableArray<WantedNetwork> oldParts = removed.RemoveAll(n => same.Contains(DeviceOf(n)));
        ImmutableArray<WantedNetwork> parts =
            [.. overlays.SelectMany(o => o.Links, (o, link) => PartOf(o, link, [])), .. added.Where(n => !same.Contains(DeviceOf(n)))];
        return new PartialChange
        {
            Added = added,
            Removed = removed,
            NewOverlays = overlays,
            OldParts = oldParts,
            Parts = parts,
            Devices = [.. oldParts.Concat(parts).Select(DeviceOf).Distinct(StringComparer.Ordinal)],
        };
    }

    /// <summary>Returns the objects of an overlay on its bridge or on its tunnel.</summary>
    /// <param name="nics">The NICs that have no part of their own. Their neighbour entries are on the bridge too.</param>
    private static WantedNetwork PartOf(WantedNetwork overlay, Wanted<Link> link, IEnumerable<WantedNetwork> nics)
    {
        string device = link.Value.Name;
        return new WantedNetwork
        {
            Links = [link],
            Entries = On(overlay.Entries),
            Ports = On(overlay.Ports),
            Addresses = On(overlay.Addresses),
            TunnelEntries = On(overlay.TunnelEntries),
            Routes = On(overlay.Routes),
            Neighbours = link.Value is Link.Bridge ? [.. overlay.Neighbours, .. nics.SelectMany(n => n.Neighbours)] : [],
            Sysctls = overlay.Sysctls.RemoveAll(s => s.Value.Device != device),
        };

        ImmutableArray<Wanted<T>> On<T>(ImmutableArray<Wanted<T>> entries)
            where T : KernelEntry => entries.RemoveAll(e => e.Value.Device != device);
    }

    private static ImmutableArray<WantedNetwork> OverlaysAfter(DesiredState before, DesiredState now) =>
        now.Networks.Length <= before.Networks.Length ? []
        : [.. now.Networks.Where(n => n.Of is not null).ExceptBy(before.Networks.Select(n => n.Of?.Name), n => n.Of!.Name)];

    /// <summary>True if a new overlay needs only its two devices and elements of nftables.</summary>
    private static bool StandsAlone(WantedNetwork overlay, DesiredState before) =>
        overlay is { Nics: [], Published: [], Refusals: [], Overlap: null }
        && overlay.Routes.All(r => r.Value.Device == overlay.Of!.Bridge)
        && overlay.Sysctls.All(s => s.Value.Device is not null || before.Networks.Any(n => n.Sysctls.Any(old => old.Value == s.Value)));

    /// <summary>Only overlays keep their objects. The other networks have few.</summary>
    private static bool AreSame(WantedNetwork old, WantedNetwork wanted) =>
        ReferenceEquals(old, wanted)
            || ((old, wanted) is ({ Overlay: null, Nics: [] }, { Overlay: null, Nics: [] }) && old.HasSameObjects(wanted));

    private static string DeviceOf(WantedNetwork part) => part.Links[0].Value.Name;

    private static IEnumerable<Link.Adopted> AdoptedOf(IEnumerable<WantedNetwork> nics) =>
        nics.SelectMany(n => n.Links).Select(l => l.Value).OfType<Link.Adopted>();
}
