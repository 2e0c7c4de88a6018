namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Compares intents by value. The equality of records is not sufficient, because it compares immutable arrays by reference.</summary>
internal static class IntentComparison
{
    public static bool Same(DataplaneIntent a, DataplaneIntent b) =>
        a.Self == b.Self
        && a.Mesh == b.Mesh
        && a.Transit == b.Transit
        && a.Groups == b.Groups
        && a.VtepMembers.SequenceEqual(b.VtepMembers)
        && (ReferenceEquals(a.NodeAddresses, b.NodeAddresses) || a.NodeAddresses.Equals(b.NodeAddresses))
        && a.ClusterHasTunnels == b.ClusterHasTunnels
        && a.Routed.SequenceEqual(b.Routed)
        && a.StillAtSource.SequenceEqual(b.StillAtSource)
        && a.ClusterPorts.SequenceEqual(b.ClusterPorts)
        && (a.Overlays == b.Overlays
            || (a.Overlays.Length == b.Overlays.Length && a.Overlays.Zip(b.Overlays).All(p => Same(p.First, p.Second))))
        && SameLocals(a, b);

    /// <summary>Compares what the handlers for other nodes and their NICs keep up to date.</summary>
    public static bool SameRemote(DataplaneIntent a, DataplaneIntent b) =>
        a.Transit?.Peers.SequenceEqual(b.Transit?.Peers ?? []) != false
        && a.Overlays.Zip(b.Overlays).All(pair => SameRemote(pair.First, pair.Second));

    // A new builder also checks again whether the host can have the IPv6 prefix.
    private static bool SameRemote(OverlayIntent a, OverlayIntent b) =>
        a.Peers.SequenceEqual(b.Peers) && (a.Prefix6 != b.Prefix6 || a.RemoteNics.Equals(b.RemoteNics));

    public static bool SameLocals(DataplaneIntent a, DataplaneIntent b) =>
        a.Locals.Length == b.Locals.Length && a.Locals.Zip(b.Locals).All(p => Same(p.First, p.Second));

    public static bool Same(LocalNetworkIntent a, LocalNetworkIntent b) =>
        a with { LocalNics = [], Addresses = [], Nat = null } == b with { LocalNics = [], Addresses = [], Nat = null }
        && a.Addresses.SequenceEqual(b.Addresses)
        && a.LocalNics.SequenceEqual(b.LocalNics)
        && (a.Nat is null || b.Nat is null
            ? a.Nat == b.Nat
            : a.Nat with { Ports = [] } == b.Nat with { Ports = [] } && a.Nat.Ports.SequenceEqual(b.Nat.Ports));

    public static bool Same(OverlayIntent a, OverlayIntent b) =>
        ReferenceEquals(a, b)
        || (WithoutLists(a) == WithoutLists(b) && HaveSameLists(a, b));

    /// <summary>True if two versions of an overlay differ at most in their NICs and peers.</summary>
    public static bool SameNetwork(OverlayIntent a, OverlayIntent b) =>
        Same(a, b with { Peers = a.Peers, RemoteNics = a.RemoteNics, LocalNics = a.LocalNics });

    private static OverlayIntent WithoutLists(OverlayIntent overlay) =>
        overlay with { Peers = [], RemoteNics = [], LocalNics = [], WithoutKey = [], Published = [], Floating = [] };

    public static bool HaveSameLists(OverlayIntent a, OverlayIntent b) =>
        a.WithoutKey.SequenceEqual(b.WithoutKey)
        && a.Published.SequenceEqual(b.Published)
        && a.Floating.SequenceEqual(b.Floating)
        && (a.Peers == b.Peers || a.Peers.SequenceEqual(b.Peers))
        && a.RemoteNics.Equals(b.RemoteNics)
        && (a.LocalNics == b.LocalNics || a.LocalNics.SequenceEqual(b.LocalNics));
}
