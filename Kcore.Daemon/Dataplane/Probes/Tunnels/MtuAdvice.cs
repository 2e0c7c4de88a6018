using Kcore.Contracts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>
/// The remedy for packets that are too large. Kcore advises only two things: to widen the narrow place, or to lower <see cref="PathMtu"/> for all hosts at
/// once. Neither is undone by later advice. It never advises a smaller MTU for a card, because this host would then differ from the others.
/// </summary>
internal static class MtuAdvice
{
    /// <summary>Returns the size of the largest packet on the underlay that a path carries. Null if no limit is known.</summary>
    public static int? CarriedBy(PathObservation path, Underlay local) =>
        path is { State: PathState.TooSmall, Loss: 0, Passes: { } passes } ? OnUnderlay(passes, path, local) : null;

    /// <summary>Adds the headers of WireGuard to the size of a packet in the mesh.</summary>
    public static int OnUnderlay(int bytes, PathObservation path, Underlay local) =>
        path.IsEncrypted || local.IsInMesh
            ? bytes + KernelFacts.InternetMtu - KernelFacts.MeshMtu(KernelFacts.InternetMtu, local.NodeAddress, local.IsInMesh)
            : bytes;

    /// <summary>Returns the command that limits all overlays to a size. Null if the size is too small for the setting.</summary>
    public static Remedy? CommandFor(int bytes) =>
        bytes < PathMtu.Min ? null : Remedy.SetPathMtu($"{bytes}");

    /// <summary>Returns the end of a sentence that describes the command as an alternative. Empty without a command.</summary>
    public static string Alternative(Remedy? command) => command is null ? "" : ", or let all hosts send smaller packets";
}
