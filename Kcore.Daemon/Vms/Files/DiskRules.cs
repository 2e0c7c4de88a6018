using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>A reason to delete or overwrite a disk. A role in the log or in the database is none, because both can go back in time.</summary>
internal abstract record DiskWarrant
{
    /// <summary>A user has named the disk, or its VM on this node.</summary>
    public static DiskWarrant Named { get; } = new ByUser();

    /// <summary>A user has deleted the VM on another node.</summary>
    public static DiskWarrant VmDeleted { get; } = new ByDeletion();

    /// <summary>A move or a restore has created the disk, and has failed.</summary>
    public static DiskWarrant Unused { get; } = new ByFailure();

    /// <summary>The disk has only saved blocks that prove no damage, and its <see cref="KeptNote.ExpiresAt"/> has passed.</summary>
    public static DiskWarrant Expired { get; } = new ByExpiry();

    /// <summary>The node that has the VM has found all its disks, and has sent their history.</summary>
    public sealed record Newer(DiskHistory History) : DiskWarrant;

    /// <summary>The target of a move has flushed the disks, and has taken the VM over.</summary>
    /// <param name="History">That of the disks that were sent. Null if an older version began the move.</param>
    public sealed record Moved(DiskHistory? History) : DiskWarrant;

    internal sealed record ByUser : DiskWarrant;

    internal sealed record ByDeletion : DiskWarrant;

    internal sealed record ByFailure : DiskWarrant;

    internal sealed record ByExpiry : DiskWarrant;
}

/// <summary>
/// Decides about every deletion and every overwrite of a disk. A disk that may not be destroyed becomes a kept one (<see cref="Disks.DiskDisposal"/>). Pure.
/// </summary>
internal static class DiskRules
{
    /// <param name="label">The label beside the disk. Null if there is none. Labels of older versions have no history.</param>
    /// <param name="wasStarted">Whether the files for the start of a guest are beside the disk. A mere copy has none.</param>
    public static bool Permit(DiskWarrant warrant, DiskLabel? label, bool wasStarted) => (warrant, label?.History) switch
    {
        (DiskWarrant.ByUser, _) => true,
        (DiskWarrant.ByExpiry, _) => label is null && !wasStarted,
        (DiskWarrant.ByDeletion or DiskWarrant.Newer, null) => !wasStarted,
        (DiskWarrant.ByFailure or DiskWarrant.Moved, null) => true,
        (DiskWarrant.ByDeletion, _) => label.Role is DiskRole.Copy or DiskRole.OutdatedCopy,
        (DiskWarrant.ByFailure, _) => label.Role == DiskRole.Arriving,
        (DiskWarrant.Newer newer, { } own) => newer.History.Contains(own),
        (DiskWarrant.Moved { History: { } sent }, { } own) => sent.Closed().Contains(own),
        _ => false,
    };

    /// <summary>For callers that have no other way than to destroy the disk.</summary>
    /// <inheritdoc cref="Permit"/>
    /// <exception cref="InvalidOperationException">The disk may not be destroyed.</exception>
    public static void Demand(DiskWarrant warrant, DiskLabel? label, bool wasStarted, string path)
    {
        if (!Permit(warrant, label, wasStarted))
        {
            throw new InvalidOperationException($"{path} may have the newest data of a VM, so it is not deleted");
        }
    }
}
