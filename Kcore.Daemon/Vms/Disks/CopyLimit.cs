using Kcore.Contracts;
using Kcore.Daemon.Hosting;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>The setting <see cref="VmOptions.CopyLimit"/>. It applies to each backup, move and copy by itself.</summary>
/// <param name="BytesPerSecond">Null is no limit.</param>
internal sealed record CopyLimit(long? BytesPerSecond)
{
    public static CopyLimit Of(VmOptions options) => new(options.CopyLimit is { } text ? TransferRate.Read(text) : null);

    /// <summary>Returns the pace for one transfer. Null if it has no limit.</summary>
    public SendingPace? Pace(TimeProvider time) => BytesPerSecond is { } rate ? new SendingPace(rate, time) : null;
}
