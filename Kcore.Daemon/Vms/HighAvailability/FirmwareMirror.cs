using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Keeps the <see cref="FirmwareFiles"/> of a replica current. <see cref="Replication.MirrorRelay"/> waits for it before each write, so the
/// disks are never newer than these files. A new object assumes that the replica has nothing.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close.")]
internal sealed class FirmwareMirror
{
    /// <summary>Writes that are further apart than this give a file different times, also on a file system that stores only seconds.</summary>
    private static readonly TimeSpan ClockTick = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private readonly SemaphoreSlim _sending = new(1);

    /// <summary>What the replica has. Null if this is unknown.</summary>
    private (FirmwareContent Variables, FirmwareContent Tpm)? _sent;

    /// <summary>
    /// The time of the file with the variables, when it was first seen, and whether the replica has every write with this time.
    /// </summary>
    private (DateTime Written, long SeenAt, bool IsSettled)? _stamp;

    /// <summary>False if the last update has found neither variables nor a TPM. A running guest never gets them.</summary>
    public bool HasFiles { get; private set; } = true;

    /// <summary>Returns when the replica durably has everything that the guest had written to the files before the call.</summary>
    /// <param name="send">Called only if something has changed.</param>
    /// <exception cref="IOException">A file cannot be read, or the other node does not answer.</exception>
    /// <exception cref="Catalog.RefusedException">As from <paramref name="send"/>.</exception>
    public async Task UpdateAsync(FirmwareFiles files, Func<FirmwareUpdate, CancellationToken, Task> send, TimeProvider time, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_sending, token);

        // swtpm writes through a memory mapping, which does not reliably change the time of the file. Its state has only some kilobytes.
        FirmwareContent? variables = _sent?.Variables is { } known && AreCurrent(known, files.Variables, time) ? known : null;
        FirmwareContent? tpm = _sent?.Tpm is { } state && state.IsCurrent() ? state : null;
        if (variables is not null && tpm is not null)
        {
            return;
        }

        // If the request fails, the replica may have the old content or the new one.
        _sent = null;
        TimeSpan readAt = Host.Uptime;
        FirmwareContent nextVariables = variables ?? await FirmwareContent.CaptureAsync(files.Variables, time, token);
        FirmwareContent nextTpm = tpm ?? await FirmwareContent.CaptureAsync(files.Tpm, time, token);
        HasFiles = !nextVariables.IsEmpty || !nextTpm.IsEmpty;
        var update = new FirmwareUpdate(variables is null ? nextVariables.Pack() : [], tpm is null ? nextTpm.Pack() : [], Host.Current.BootId, readAt);
        if (update is not { Variables: [], Tpm: [] } && !await TimeLimit.TryAsync(t => send(update, t), Timeout, time, token))
        {
            throw new IOException("the node with the replica does not answer");
        }

        _sent = (nextVariables, nextTpm);
    }

    /// <summary>Comparing all variables would slow down each write to a disk, so this trusts the time of the file as soon as that is old enough.</summary>
    private bool AreCurrent(FirmwareContent variables, string path, TimeProvider time)
    {
        if (variables.IsEmpty)
        {
            return variables.IsCurrent();
        }

        DateTime written = Host.Files.LastWriteOf(path);
        (_, long seenAt, bool isSettled) = _stamp is { } stamp && stamp.Written == written ? stamp : (written, time.GetTimestamp(), false);
        bool isOld = time.GetElapsedTime(seenAt) > ClockTick, areCurrent = isSettled || variables.IsCurrent();
        _stamp = (written, seenAt, isOld && areCurrent);
        return areCurrent;
    }
}
