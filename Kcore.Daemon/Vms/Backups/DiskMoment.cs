using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>What a client wants to read.</summary>
/// <param name="Point">Names the moment for later backups. Null if nobody will ask for changes.</param>
/// <param name="Moment">Chosen by the client. With it, one connection holds the moment, and others read one disk each. Null to read the only disk.</param>
/// <param name="Disk">The disk to read of a moment that another connection holds. Null to begin one.</param>
/// <param name="DataDisks">The data disks that the client knows. It would leave out all others.</param>
internal sealed record DiskQuery(PointName? Point, string? Moment, string? Disk, ImmutableArray<string> DataDisks)
{
    /// <param name="read">Returns a parameter of the request. Null if it is missing.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static DiskQuery Of(Func<string, string?> read) =>
        new(PointName.Of(read("point"), read("since")), read("moment"), read("disk"), [.. (read("disks") ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries)]);
}

/// <summary>All disks of a VM as they are at one moment.</summary>
/// <param name="Serve">Serves a disk to one client until it disconnects.</param>
/// <param name="Ended">Cancelled when the disks cannot be read any more.</param>
internal sealed record DiskMoment(DiskSet Disks, Func<Disk, Func<Task<Stream>>, CancellationToken, Task> Serve, CancellationToken Ended)
{
    /// <param name="name">As <see cref="Disks.Disk.Name"/>.</param>
    /// <param name="accept">Returns the connection to the client. Called when the disk can be read.</param>
    /// <exception cref="RefusedException">NotFound.</exception>
    public async Task ServeAsync(string name, Func<Task<Stream>> accept, CancellationToken token)
    {
        Disk disk = Disks.FirstOrDefault(d => d.Name == name) ?? throw new RefusedException(ErrorCode.NotFound, $"the VM has no disk '{name}'", next: "kctl get disks");
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(Ended, token);
        await Serve(disk, accept, either.Token);
    }
}
