using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>A problem with the path to a peer and its remedy, as texts for users.</summary>
/// <param name="Advice">A description of what has to be changed.</param>
/// <param name="Next">A command that shows more about the problem.</param>
internal sealed record PathFinding(string What, string Advice, Remedy Next)
{
    /// <summary>Returns null if no problem is known.</summary>
    /// <param name="narrowest">The smallest limit of all known cards and paths, in bytes. With it, all findings of a node advise the same size.</param>
    public static PathFinding? Of(string peer, PathObservation sight, Underlay local, int? narrowest = null) => sight switch
    {
        { State: PathState.Broken, Translation: { IsOwn: true } own } => Translated(
            $"tunnel packets of this node arrive at node {peer} from {own.From} instead of {local.Advertised.Address}", peer, sight, local),
        { State: PathState.Broken, Translation: { } other } => Translated(
            $"tunnel packets of node {peer} arrive here from {other.From} instead of {sight.Address}", peer, sight, local),
        { State: PathState.Broken } when local.IsInMesh => new(
            $"tunnel packets to node {peer} ({sight.Address} in the mesh) are not answered",
            $"check the path to that node, and let UDP {PathPacket.Port} pass on {MeshIntent.Device} of both hosts",
            Next: Remedy.ShowNode(peer))
        {
            Hint = $"kctl doctor on node {peer} names rules of that host",
        },
        { State: PathState.Broken, IsEncrypted: true } => new(
            $"encrypted packets to node {peer} ({sight.Address} in the mesh) {(sight.Hears ? "do not arrive there, although its own arrive here" : "are not answered, and none of its own arrive here")}",
            $"let the WireGuard ports of both nodes (UDP 51820 unless wireguardPort says otherwise) "
                + $"pass between {local.Advertised.Address} and node {peer}, and UDP 4789 on {MeshIntent.Device} of both",
            Next: Remedy.ShowNode(peer))
        {
            Hint = $"kctl doctor on node {peer} names rules of that host",
        },
        { State: PathState.Broken, Hears: true } => new(
            $"UDP {PathPacket.Port} to node {peer} ({sight.Address}): tunnel packets do not arrive there, although its own arrive here",
            $"let UDP {PathPacket.Port} pass from {local.Advertised.Address} to {sight.Address}: firewalls of both hosts (kctl doctor on node {peer}) and of the network between them",
            Next: Remedy.ShowNode(peer)),
        { State: PathState.Broken } => new(
            $"UDP {PathPacket.Port} to node {peer} ({sight.Address}): tunnel packets are not answered, and none of its own arrive here",
            $"let UDP {PathPacket.Port} pass between {local.Advertised.Address} and {sight.Address}, both ways: firewalls of both hosts (kctl doctor on node {peer}) and of the network between them"
                + OtherNics(local),
            Next: Remedy.ShowNode(peer)),
        { Loss: > 0 } => new(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{sight.Loss} % of the {(sight.IsEncrypted ? "encrypted packets" : "packets")} to node {peer} ({sight.Address}) and back get lost"),
            $"if this host's NIC has counted no errors, check the cables and switches between this host and node {peer}",
            Next: Remedy.Run($"ip -s link show dev {ShellWord.Of(local.Advertised.Interface)}"))
        {
            Hint = $"ip -s link show dev {local.Advertised.Interface} counts the errors",
        },

        // After a smaller MTU was set, the state stays until the next full-size question.
        { State: PathState.TooSmall, Passes: { } passes } when passes < sight.Full =>
            TooSmall(peer, sight, local, narrowest ?? MtuAdvice.OnUnderlay(passes, sight, local)),
        _ => null,
    };

    /// <summary>The text of the finding.</summary>
    public string Text => $"{What}: {Advice}";

    /// <summary>A command that belongs to the advice, for reports that do not show <see cref="Next"/>.</summary>
    private string? Hint { get; init; }

    public override string ToString() => Hint is null ? Text : $"{Text}: {Hint}";

    /// <summary>Linux answers ARP on every NIC, so a peer may send its tunnel packets to one on which they are dropped.</summary>
    private static string OtherNics(Underlay local) => local.Cards.Names.Length < 2
        ? ""
        : $"; if another NIC of this host is on the switch of {local.Advertised.Interface}, set net.ipv4.conf.all.arp_ignore=1";

    private static PathFinding Translated(string what, string peer, PathObservation sight, Underlay local) => new(
        $"{what} and are dropped, because a router translates addresses (NAT)",
        $"turn off NAT between {local.Advertised.Address} and {sight.Address} on that router, or connect the hosts by a VPN and advertise its addresses",
        Next: Remedy.ShowNode(peer));

    private static PathFinding TooSmall(string peer, PathObservation sight, Underlay local, int narrowest)
    {
        Remedy? next = MtuAdvice.CommandFor(narrowest);
        string path = sight.IsEncrypted ? $"the encrypted path to node {peer} ({sight.Address} in the mesh)" : $"the path to node {peer} ({sight.Address})";
        string sizes = string.Create(CultureInfo.InvariantCulture, $"carries packets of at most {sight.Passes} bytes, overlays send up to {sight.Full}");
        return new PathFinding(
            $"{path} {sizes}: large frames of guests are lost{(sight.IsEncrypted ? "" : " or cut up")}",
            string.Create(
                CultureInfo.InvariantCulture,
                $"raise the MTU on the way to node {peer} to {MtuAdvice.OnUnderlay(sight.Full, sight, local)}{MtuAdvice.Alternative(next)}"),
            Next: next ?? Remedy.ShowNode(peer))
        {
            Hint = next?.Command,
        };
    }
}
