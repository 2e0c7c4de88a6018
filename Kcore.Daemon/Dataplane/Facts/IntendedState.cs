using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Facts;

/// <param name="Intent">Null while the wanted state of the kernel is unknown.</param>
internal sealed record IntendedState(DataplaneIntent? Intent)
{
    /// <summary>Changes of the networks of this node, and of its NICs in them.</summary>
    public static ISubscription<IntendedState> LocalNics { get; } = new LocalChanges();

    private sealed class LocalChanges : ISubscription<IntendedState>
    {
        public bool Concerns(IntendedState before, IntendedState now) =>
            before.Intent is null || now.Intent is null
            || !IntentComparison.SameLocals(before.Intent, now.Intent)
            || !before.Intent.Overlays.Select(o => (o.Uid, o.LocalNics))
                .SequenceEqual(now.Intent.Overlays.Select(o => (o.Uid, o.LocalNics)));
    }
}
