using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>What a client wants to read.</summary>
/// <param name="Point">Names the moment for later backups. Null if nobody will ask for changes.</param>
/// <param name="Moment">Chosen by the client. With it, one connection holds the moment, and others read one disk each. Null to read the only disk.</param>
/// <param name="Disk">The disk to read of a moment that another connection holds. Null to begin one.</param>
/// <param name="DataDisks">The data disks that the client knows. It would leave out all others.</param>
internal sealed record DiskQuery(PointName? Point, string? Moment, string? Disk, ImmutableArray<string> DataDisks)
{
    /// <summary>When the client wants the <see cref="SumStream"/> of the disk: <see cref="SumStream.Always"/> or <see cref="SumStream.Untracked"/>.</summary>
    public string? Sums { get; init; }

    /// <summary>The key of the <see cref="Sums"/>.</summary>
    public UInt128 SumKey { get; init; }

    /// <summary>The client's limit for reading, in bytes per second. The lower one of this and the <see cref="CopyLimit"/> applies.</summary>
    public long? Limit { get; init; }

    /// <param name="read">Returns a parameter of the request. Null if it is missing.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static DiskQuery Of(Func<string, string?> read) =>
        new(PointName.Of(read("point"), read("since")), read("moment"), read("disk"),
            [.. (read("disks") ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries)])
        {
            Sums = read("sums") is null or SumStream.Always or SumStream.Untracked
                ? read("sums")
                : throw Errors.Invalid($"sums is '{SumStream.Always}' or '{SumStream.Untracked}'"),
            SumKey = read("sums") is null ? 0
                : UInt128.TryParse(read("sumKey"), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 key) ? key
                : throw Errors.Invalid("sums needs sumKey, a random number of 32 hexadecimal digits"),
            Limit = read("limit") is not { } text ? null
                : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long limit) && limit >= ByteSize.MiB ? limit
                : throw Errors.Invalid($"limit is a number of bytes per second, and at least {ByteSize.MiB}"),
        };
}

/// <summary>All disks of a VM as they are at one moment.</summary>
/// <param name="Open">Passes a new connection to a disk to a method, and closes it afterwards.</param>
/// <param name="Ended">Cancelled when the disks cannot be read any more.</param>
internal sealed record DiskMoment(DiskSet Disks, Func<Disk, Func<DiskConnection, Task>, CancellationToken, Task> Open, CancellationToken Ended)
{
    /// <summary>As <see cref="DiskConsistency"/>.</summary>
    public string Consistency { get; init; } = DiskConsistency.Stopped;

    /// <summary>Calls <see cref="DiskPoint.ExportChangesAsync"/> if a guest writes the disk, and returns whether it has.</summary>
    public Func<Disk, Task<bool>> TryExportChanges { get; init; } = _ => Task.FromResult(false);

    /// <summary>Serves a disk to one client until it disconnects.</summary>
    /// <param name="name">As <see cref="Disks.Disk.Name"/>.</param>
    /// <param name="accept">Returns the connection to the client. Called when the disk can be read.</param>
    /// <param name="query">Says whether checksums precede the disk.</param>
    /// <param name="pace">Null is no limit.</param>
    /// <exception cref="RefusedException">NotFound.</exception>
    public async Task ServeAsync(string name, Func<Task<Stream>> accept, CancellationToken token, DiskQuery? query = null, SendingPace? pace = null)
    {
        Disk disk = Find(name);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(Ended, token);
        Stream? client = null;
        async Task<Stream> ClientAsync() => client ??= await accept();
        try
        {
            if (query?.Sums is { } when)
            {
                string? since = when == SumStream.Untracked ? query.Point?.Since : null;
                await Open(disk, server => server.SendSumsAsync(disk.Export, since, query.SumKey, ClientAsync, pace), either.Token);
            }

            await Open(disk, async server => await server.SendAsync(disk, await ClientAsync(), pace), either.Token);
        }
        catch (IOException) when (client is not null)
        {
            // The connection no longer uses HTTP, so its end is the only way to report the error.
        }
        finally
        {
            await (client?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
    }

    /// <summary>Copies a disk, as it is at this moment, to an empty file of this node. The caller flushes it.</summary>
    /// <param name="pace">Limits data that is copied, and not shared. Null is no limit.</param>
    /// <inheritdoc cref="DiskConnection.CopyAsync" path="/exception"/>
    public async Task CopyAsync(DiskPair pair, CopyProgress progress, SendingPace? pace)
    {
        Disk disk = Find(pair.Name);
        if (!pair.CanShare || !await DiskCopy.TryShareAsync(pair.From, pair.To, progress.Shared, Ended))
        {
            await Open(disk, server => server.CopyAsync(disk, pair.To, progress.Copied, pace), Ended);
        }
        else if (await TryExportChanges(disk))
        {
            // The file has gone on since the moment, so some of the shared blocks are too new.
            await Open(disk, server => server.UndoChangesAsync(disk, pair.To.Handle, progress.Copied), Ended);
        }

        ShortDisk.ThrowIfAny(disk);
        Ended.ThrowIfCancellationRequested();
    }

    /// <param name="dropped">Called after each connection that <see cref="DiskConnection.WasDropped"/>.</param>
    public DiskMoment Watched(Action dropped)
    {
        return this with { Open = (disk, use, token) => Open(disk, server => UseAsync(server, use), token) };

        async Task UseAsync(DiskConnection server, Func<DiskConnection, Task> use)
        {
            try
            {
                await use(server);
            }
            finally
            {
                if (server.WasDropped)
                {
                    dropped();
                }
            }
        }
    }

    private Disk Find(string name) =>
        Disks.FirstOrDefault(d => d.Name == name) ?? throw Errors.NotFound($"the VM has no disk '{name}'", Remedy.ListDisks);
}
