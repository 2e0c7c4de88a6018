using System.Globalization;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The parts of <see cref="VmProtection.FlushedSinceBoot"/>. Its text is stored, so the format must not change. Pure.</summary>
/// <param name="Boot">Empty if the replica may lack unflushed writes also in this boot.</param>
/// <param name="Id">As <see cref="DiskState.Id"/>.</param>
/// <param name="Flush">As <see cref="DiskState.Flush"/>.</param>
internal sealed record FlushMark(string Boot, long Id, long Flush)
{
    /// <returns>Null if there is no text, or if an older version has written it without a state.</returns>
    public static FlushMark? Parse(string? text) => text?.Split('/') is [var boot, var state] && state.Split('.') is [var id, var flush]
        && long.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out long epoch)
        && long.TryParse(flush, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? new FlushMark(boot, epoch, number) : null;

    /// <summary>Whether a label has not gone back in time. It is written before the mark, so it can be later after a power cut.</summary>
    public bool IsReachedBy(DiskHistory? history) => history is { Last: var last } && last.Id == Id && last.Flush >= Flush;

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Boot}/{Id}.{Flush}");
}
