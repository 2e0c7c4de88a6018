using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>What the source node has learned about a move.</summary>
internal enum MoveNews
{
    /// <summary>The target node has a complete copy of the disk. If the guest runs, both nodes receive each of its writes.</summary>
    Copied = 0,

    /// <summary>A step failed, was cancelled by a user, or was interrupted by a restart of the daemon.</summary>
    Failed = 1,

    /// <summary>The log has given the NICs, and with them the VM, to the target node.</summary>
    HandedOver = 2,

    /// <summary>
    /// The VM stays on the source node. Either the log has ended the move before the hand-over and accepts no later one, or the target node was not told yet that it has the
    /// complete guest, so nobody can have proposed a hand-over.
    /// </summary>
    Aborted = 3,

    /// <summary>The target node manages the VM now.</summary>
    TakenOver = 4,

    /// <summary>The target node does not have the VM.</summary>
    Missing = 5,
}

/// <summary>
/// Decides on the source node how a move continues. Together with <see cref="ArrivalRules"/>, this ensures that at most one node runs the guest. Pure.
/// <code>
/// Copying ──► Sending ──► HandedOver ──► Done
///    │           ▼            ▲ │
///    │        Asking ─────────┘ │
///    └──────────►┴──► TakingBack ◄
/// </code>
/// </summary>
internal static class DepartureRules
{
    /// <param name="isLive">Whether the guest runs during the move.</param>
    public static MoveStage Next(MoveStage stage, bool isLive, MoveNews news) => (stage, news) switch
    {
        (MoveStage.Copying, MoveNews.Copied) => isLive ? MoveStage.Sending : MoveStage.HandedOver,
        (MoveStage.Copying, MoveNews.Failed) => MoveStage.TakingBack,
        (MoveStage.Sending, MoveNews.Failed) => MoveStage.Asking,
        (MoveStage.Sending or MoveStage.Asking, MoveNews.HandedOver) => MoveStage.HandedOver,
        (MoveStage.Sending or MoveStage.Asking, MoveNews.Aborted) => MoveStage.TakingBack,
        (MoveStage.HandedOver, MoveNews.TakenOver) => MoveStage.Done,
        (MoveStage.HandedOver, MoveNews.Missing) => MoveStage.TakingBack,
        _ => stage,
    };
}
