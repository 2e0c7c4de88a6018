using System.Collections.Immutable;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Updates the last result for the overlays that have changed.</summary>
internal sealed partial class DesiredStateBuilder
{
    /// <summary>
    /// Returns the last result with other NICs, other groups and new overlays. The effort does not depend on the number of NICs.
    /// Returns null if anything else differs, or if two NICs of this node or two networks contradict each other, because their order
    /// then decides.
    /// </summary>
    private static DesiredState? WithChangedOverlays(DataplaneIntent intent, DesiredState last)
    {
        if (last.Of is not { } before || before.Overlays.Length > intent.Overlays.Length
            || !IntentComparison.Same(before with { Overlays = [], Groups = intent.Groups }, intent with { Overlays = [] })
            || last.Networks.Any(n => !n.SparedDevices.IsEmpty || n.Nics.Length != (n.Of?.LocalNics.Length ?? 0)))
        {
            return null;
        }

        ImmutableHashSet<(string?, object?)>.Builder taken = last.Taken.ToBuilder();
        if (taken.Count != last.Networks.Sum(n => n.Nics.Length) * DesiredState.KeysPerNic)
        {
            return null;
        }

        var builder = new DesiredStateBuilder(intent.Self, intent.Mesh, intent.Transit, last.Routers);
        WantedNetwork[] networks = [.. last.Networks];
        List<OverlayIntent> added = [];
        int next = 0;
        foreach (OverlayIntent overlay in intent.Overlays)
        {
            if (next == before.Overlays.Length || before.Overlays[next].Name != overlay.Name)
            {
                added.Add(overlay);
                continue;
            }

            OverlayIntent old = before.Overlays[next++];
            if (ReferenceEquals(old, overlay))
            {
                continue;
            }

            int index = Array.FindIndex(networks, n => ReferenceEquals(n.Of, old));
            if (index < 0 || !HasSameOwnObjects(old, overlay) || !builder.TryChangeNics(networks, index, overlay, taken))
            {
                return null;
            }
        }

        List<WantedNetwork> all = [.. networks];
        added.Sort((a, b) => string.CompareOrdinal(a.Name, b.Name));
        if (next < before.Overlays.Length || !added.TrueForAll(overlay => builder.TryInsert(all, overlay, intent, taken)))
        {
            return null;
        }

        return new DesiredState
        {
            Of = intent,
            Node = last.Node,
            Routers = last.Routers,
            Networks = [.. all],
            Taken = taken.ToImmutable(),
            NftShared = last.NftShared,
            NftHost = last.NftHost,
            NftGroups = intent.Groups.Shared,
            DeletionsHeldBack = last.DeletionsHeldBack,
        };
    }

    /// <summary>Without routing between hosts, a forwarded port works only while its guest is on this node.</summary>
    private static bool HasSameOwnObjects(OverlayIntent old, OverlayIntent overlay) =>
        IntentComparison.SameNetwork(old, overlay)
        && (old.LocalNics == overlay.LocalNics || overlay.Published.All(p => IsHere(p.Target, old) == IsHere(p.Target, overlay)));

    /// <summary>Adds an overlay without guests, unless another network could depend on it.</summary>
    private bool TryInsert(
        List<WantedNetwork> networks, OverlayIntent overlay, DataplaneIntent intent, ImmutableHashSet<(string?, object?)>.Builder taken)
    {
        // The routing table of a VLAN lists the subnets of all networks.
        if (_self.VxlanDisabled || overlay is not { LocalNics: [], Published: [] } || (overlay.Encrypted && _mesh is null)
            || taken.Contains((null, overlay.Bridge)) || taken.Contains((null, overlay.VxlanDevice))
            || networks.Exists(n => n.Of?.Vni == overlay.Vni || n.Of?.Name == overlay.Name || n.Nft is { HasVlan: true })
            || networks.SelectMany(n => n.Links).Any(l => l.Value.Name == overlay.Bridge || l.Value.Name == overlay.VxlanDevice))
        {
            return false;
        }

        networks.Insert(intent.Overlays.Count(o => string.CompareOrdinal(o.Name, overlay.Name) < 0), Add(overlay));
        return true;
    }

    /// <param name="taken">See <see cref="DesiredState.Taken"/>.</param>
    private bool TryChangeNics(WantedNetwork[] networks, int index, OverlayIntent overlay, ImmutableHashSet<(string?, object?)>.Builder taken)
    {
        WantedNetwork network = networks[index];
        var change = new ListChange<LocalNicIntent>(network.Of!.LocalNics, overlay.LocalNics);
        HashSet<LocalNicIntent> gone = new([.. change.Old], ReferenceEqualityComparer.Instance);
        List<LocalNicIntent> added = [];
        foreach (LocalNicIntent nic in change.New)
        {
            if (!gone.Remove(nic))
            {
                added.Add(nic);
            }
        }

        // Only these NICs are examined, because the network can have thousands of others.
        LocalNicIntent[] changed = [.. gone, .. added];
        if (changed.Any(n => n.AllowSpoofing) && Announces(network.Of!) != Announces(overlay))
        {
            return false;
        }

        foreach (LocalNicIntent nic in gone)
        {
            taken.ExceptWith(DesiredState.KeysOf(overlay.Name, nic));
            network = network with { Nics = network.Nics.RemoveAt(network.PlaceOf(nic.Device)) };
        }

        foreach (LocalNicIntent nic in added)
        {
            if (!DesiredState.KeysOf(overlay.Name, nic).All(taken.Add) || Array.Exists(networks, n => n.Links.Any(l => l.Value.Name == nic.Device)))
            {
                return false;
            }

            WantedNetwork made = AddNic(overlay, nic, [], []);
            if (!made.Refusals.IsEmpty)
            {
                return false;
            }

            network = network with { Nics = network.Nics.Insert(~network.PlaceOf(nic.Device), made) };
        }

        networks[index] = WithRemote(network.Overlay!.Own, overlay, network.Nics) with { Of = overlay };
        return true;
    }
}
