using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Backups;

/// <summary>The disks of a VM or of a snapshot, which the node of the VM serves.</summary>
internal static class RemoteDisk
{
    /// <summary>The node answers after the guest has frozen and thawed its file systems, which may take more than a minute.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    /// <summary>Passes a connection that uses NBD to <paramref name="use"/>.</summary>
    /// <param name="path">The path of the disk in the API.</param>
    public static void Open(Session session, string path, Action<Socket> use) => session.Client.Within(Patience).Upgrade(path, Routes.DiskProtocol, use);

    /// <param name="path">The path of the disk in the API.</param>
    /// <param name="since">As for <see cref="NbdClient"/>.</param>
    /// <param name="disk">Name of the disk.</param>
    /// <param name="compare">Called first, if the node sends a <see cref="SumStream"/>.</param>
    /// <exception cref="CommandFailure">The node refuses, or no daemon answers.</exception>
    /// <exception cref="InvalidDataException">The connection has ended early, or <paramref name="use"/> has failed to read or write.</exception>
    public static void Use(
        Session session, string path, Action<NbdClient> use, string? since = null, string disk = NbdClient.BootDisk, Action<Stream>? compare = null) =>
        Open(session, path, socket =>
        {
            using var stream = new NetworkStream(socket);
            try
            {
                byte[] first = new byte[1];
                if (compare is not null && socket.Receive(first, SocketFlags.Peek, out _) == 1 && first[0] == SumStream.Greeting[0])
                {
                    compare(stream);
                }

                use(new NbdClient(stream, NbdClient.ExportOf(disk), since));
            }
            catch (IOException e) when (!session.Surroundings.Interrupted.IsCancellationRequested)
            {
                // The client of the daemon would report every such error as a lost connection to the daemon of this host.
                bool isLost = e is EndOfStreamException || e.InnerException is SocketException;
                throw new InvalidDataException(isLost ? "the connection to the disk has ended, because the VM was stopped or moved, or a kcored on the way was restarted" : e.Message, e);
            }
        });

    /// <summary>Reads all disks, one after the other, as they are at one moment. The VM boots from the first one.</summary>
    /// <param name="path">The path of the disks in the API.</param>
    /// <param name="further">The names of the data disks.</param>
    /// <param name="use">Receives the name of each disk.</param>
    /// <inheritdoc cref="Use" path="/exception"/>
    public static void UseAll(Session session, string path, IReadOnlyCollection<string> further, Action<string, NbdClient> use) =>
        AtOnce(session, path, further, (disk, own) => Use(session, own, nbd => use(disk, nbd), since: null, disk));

    /// <param name="read">Receives the name of each disk, and the path by which it can be read.</param>
    /// <inheritdoc cref="UseAll"/>
    public static void AtOnce(Session session, string path, IReadOnlyCollection<string> further, Action<string, string> read)
    {
        if (further.Count == 0)
        {
            read(NbdClient.BootDisk, path);
            return;
        }

        // The node keeps the moment for as long as this connection exists.
        string moment = Paths.With(path, "moment", Guid.NewGuid().ToString("n"));
        Open(session, Paths.With(moment, "disks", string.Join(',', further)), _ =>
        {
            foreach (string disk in (string[])[NbdClient.BootDisk, .. further])
            {
                read(disk, Paths.With(moment, "disk", disk));
            }
        });
    }

    /// <summary>Returns the data disks of a VM, or of a snapshot that is written as VM/SNAPSHOT.</summary>
    public static ImmutableArray<VmDiskRequest> FurtherOf(Session session, string source)
    {
        if (source.Split('/', 2) is not [var vm, var snapshot])
        {
            return Further(Replies.Read(session.Client.Get(Paths.Vm(source)), Replies.Json.VmDetail).Spec);
        }

        SnapshotReport report = Replies.Read(session.Client.Get(Paths.With(Routes.Snapshots, "vm", vm)), Replies.Json.SnapshotReport);
        return report.Snapshots.OrEmpty().FirstOrDefault(s => s.Name == snapshot)?.Disks ?? [];
    }

    /// <summary>Returns the data disks in the request for a VM. Only these have names.</summary>
    public static ImmutableArray<VmDiskRequest> Further(CreateVmRequest? request) => [.. (request?.Disks ?? []).Where(d => d.Name is not null)];
}
