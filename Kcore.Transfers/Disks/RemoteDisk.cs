using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Disks;

/// <summary>The disks of a VM or of a snapshot, which the node of the VM serves.</summary>
public static class RemoteDisk
{
    /// <summary>The node answers after the guest has frozen and thawed its file systems, which may take more than a minute.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    /// <summary>How long a read waits for a VM that is starting, stopping or moving.</summary>
    private static readonly TimeSpan StateLimit = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);

    /// <summary>Opens a connection that uses NBD. Waits for other readers of the disks, and for a VM that changes its state.</summary>
    /// <exception cref="ProblemException">The node refuses, or no daemon answers.</exception>
    public static void Open(TransferContext context, DiskRead read, Action<ApiStream> use)
    {
        bool hasBegun = false;
        WhenReadable(context, read.Source, () => !hasBegun, () => ForDisks(context).ReadDisk(read, stream =>
        {
            hasBegun = true;
            use(stream);
        }));
    }

    /// <summary>Repeats a request for as long as other readers have the disks, or their VM changes its state.</summary>
    /// <param name="source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
    /// <inheritdoc cref="Open" path="/exception"/>
    internal static void WhenReadable(TransferContext context, string source, Func<bool> mayRepeat, Action request)
    {
        string vm = source.Split('/')[0];
        for (long settled = context.Time.GetTimestamp(); ;)
        {
            try
            {
                request();
                return;
            }
            catch (ProblemException failure) when (mayRepeat() && failure.Problem.Reason == Reasons.Busy)
            {
                if (context.Client.GetVm(vm).Value.Summary.State is "Running" or "Paused" or "Stopped" or "Failed")
                {
                    settled = context.Time.GetTimestamp();
                }
                else if (context.Time.GetElapsedTime(settled) > StateLimit)
                {
                    throw;
                }

                context.WaitFor($"waiting, because {failure.Problem.Message}", Poll);
            }
        }
    }

    /// <summary>Holds one moment of all disks while they are read one after the other. The VM boots from the first one.</summary>
    /// <param name="dataDisks">The names of all data disks.</param>
    /// <param name="read">Receives the name of each disk, and the request by which it can be read.</param>
    /// <inheritdoc cref="Open" path="/exception"/>
    public static void AtOnce(TransferContext context, DiskRead all, IReadOnlyCollection<string> dataDisks, Action<string, DiskRead> read)
    {
        if (dataDisks.Count == 0)
        {
            read(NbdClient.BootDisk, all);
            return;
        }

        // The node keeps the moment for as long as this connection exists.
        DiskRead moment = all with { Moment = Guid.NewGuid().ToString("n") };
        Open(context, moment with { DataDisks = [.. dataDisks] }, _ =>
        {
            foreach (string disk in (string[])[NbdClient.BootDisk, .. dataDisks])
            {
                read(disk, moment with { Disk = disk });
            }
        });
    }

    /// <summary>Returns the data disks of a VM, or of a snapshot that is written as VM/SNAPSHOT.</summary>
    public static ImmutableArray<VmDiskRequest> FurtherOf(KcoreClient client, string source) => source.Split('/', 2) is [var vm, var snapshot]
        ? SnapshotOf(client, vm, snapshot)?.Disks ?? []
        : Further(client.GetVm(source).Value.Spec);

    /// <summary>Returns the data disks in the request for a VM. Only these have names.</summary>
    public static ImmutableArray<VmDiskRequest> Further(CreateVmRequest? request) => [.. (request?.Disks ?? []).Where(d => d.Name is not null)];

    /// <summary>Returns the client for the routes that use NBD.</summary>
    internal static KcoreClient ForDisks(TransferContext context) => context.Client.Within(Timeout);

    /// <summary>Speaks NBD on a connection to a node.</summary>
    /// <param name="since">As for <see cref="NbdClient"/>.</param>
    /// <param name="disk">Name of the disk.</param>
    /// <param name="compare">Called first, if the node sends a <see cref="SumStream"/>.</param>
    /// <exception cref="InvalidDataException">The connection has ended early, or <paramref name="use"/> has failed to read or write.</exception>
    internal static void Use(
        TransferContext context, ApiStream stream, Action<NbdClient> use, string? since = null, string disk = NbdClient.BootDisk,
        Action<Stream>? compare = null)
    {
        try
        {
            if (compare is not null && stream.Peek() == SumStream.Greeting[0])
            {
                compare(stream);
            }

            use(new NbdClient(stream, NbdClient.ExportOf(disk), since));
        }
        catch (IOException e) when (!context.Token.IsCancellationRequested)
        {
            // The client of the daemon would report every such error as a lost connection to the daemon of this host.
            const string Lost = "the connection to the disk has ended, because the VM was stopped or moved, "
                + "a kcored on the way was restarted, or the disk is unreadable";
            throw new InvalidDataException(e is EndOfStreamException || e.InnerException is SocketException ? Lost : e.Message, e);
        }
    }

    /// <summary>Reads all disks of a VM or of a snapshot as they are at one moment.</summary>
    /// <param name="use">Receives the name of each disk.</param>
    internal static void UseAll(TransferContext context, string source, IReadOnlyCollection<string> dataDisks, Action<string, NbdClient> use) => AtOnce(
        context, new DiskRead(source), dataDisks, (disk, read) => Open(context, read, stream => Use(context, stream, nbd => use(disk, nbd), null, disk)));

    private static SnapshotInfo? SnapshotOf(KcoreClient client, string vm, string name)
    {
        SnapshotInfo[] named = [.. client.ListSnapshots(vm).Value.Snapshots.OrEmpty().Where(s => s.Name == name)];
        if (named.Length < 2)
        {
            return named.FirstOrDefault();
        }

        // A failover has left a snapshot of the same name behind. Only the one on the node of the VM can be read.
        string node = client.GetVm(vm).Value.Summary.Node;
        return Array.Find(named, s => s.Node == node);
    }
}
