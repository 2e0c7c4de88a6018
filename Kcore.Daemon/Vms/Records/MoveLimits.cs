using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The limits that a user has set for one move.</summary>
/// <param name="BytesPerSecond">Limits the transfer of disks, snapshots and memory. Null is no limit.</param>
/// <param name="Seconds">The move is undone if the VM has not been transferred after this time. Null selects the limits of <see cref="Monitors.MemoryPasses"/>.</param>
internal sealed record MoveLimits(long? BytesPerSecond, int? Seconds)
{
    /// <summary>More than any network can carry, in bytes per second.</summary>
    public const long Unlimited = 1L << 40;

    private const int MostSeconds = 7 * 24 * 3600;

    /// <returns>Null if the request sets no limit.</returns>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static MoveLimits? Of(MoveVmRequest request) => request switch
    {
        { BytesPerSecond: null, TimeoutSeconds: null } => null,
        { BytesPerSecond: < ByteSize.MiB or > Unlimited } => throw Errors.Invalid("the bandwidth must be 1 MiB/s to 1 TiB/s"),
        { TimeoutSeconds: < 1 or > MostSeconds } => throw Errors.Invalid("the time-out must be 1 second to 7 days"),
        _ => new MoveLimits(request.BytesPerSecond, request.TimeoutSeconds),
    };

    /// <summary>Returns the pace for one transfer. Null if it has no limit.</summary>
    public SendingPace? Pace(TimeProvider time) => BytesPerSecond is { } rate ? new SendingPace(rate, time) : null;
}
