using System.Buffers.Binary;
using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Compares one disk with its replica by checksums, while the replica counts. Single blocks of a running guest can differ without any damage, because a guest
/// may change a buffer while both nodes write it. They are sent again through the relay, so the VM stays protected.
/// The other node first saves each block that differs, because the damage can be on this side. If <see cref="StoredSums"/> prove that it
/// is, nothing is overwritten, and the VM fails over.
/// </summary>
/// <param name="replica">A connection only for checksums.</param>
/// <param name="mirror">Null if the VM is off.</param>
internal sealed class ReplicaComparison(
    Disk disk, ReplicationClient replica, (QmpMonitor Guest, MirrorRelay Relay)? mirror, SendingPace? pace, TimeProvider time)
{
    /// <summary>More differing blocks than these mean that the replica is damaged.</summary>
    public const int RepairsMax = KeptBlocks.InFlightMax;

    /// <summary>Holes are read without the disk, so they count this much less for the pace.</summary>
    private const int HoleSpeedup = 16;

    /// <summary>One request covers a hole of this size, because a thin disk would otherwise cost a round trip for each MiB.</summary>
    private const int HoleBytes = CopyProtocol.DataMax;

    /// <summary>How long the other node may take for the checksums of a piece.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>A write that was in progress has usually reached both nodes after this time.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromMilliseconds(200);

    private readonly UInt128 _ownKey = Uid.NewRandom();
    private readonly byte[] _piece = new byte[NbdClient.PieceMax];

    /// <summary>Ends the comparison if the disks are marked meanwhile, because the replica may then be the better side.</summary>
    public DiskErrorMark? Mark { get; init; }

    /// <summary>Null if the replica must not win. Needs <see cref="Mark"/>.</summary>
    public StoredSums? Stored { get; init; }

    public Action<TransferProgress>? Report { get; init; }

    /// <summary>The side whose block has the checksum of the last comparison.</summary>
    private enum Match
    {
        Neither,
        Disk,
        Replica,
    }

    private UInt128 Key => Stored?.Key ?? _ownKey;

    /// <returns>The number of repaired blocks. Null if the replica is damaged.</returns>
    /// <exception cref="IOException">The disk is damaged or cannot be read, or a connection has ended.</exception>
    public async Task<int?> RunAsync(CancellationToken token)
    {
        await using HostFile file = Host.Files.Open(disk.Path, OpenMode.Read, followsLinks: true);
        List<Difference> found = await ScanAsync(file, token);
        if (await IsDiskWrongAsync(found, token))
        {
            await GiveUpDiskAsync(found, token);
        }

        int? repaired = 0;
        foreach (IGrouping<long, DiskRange> piece in found.GroupBy(d => d.Block.From / _piece.Length * _piece.Length, d => d.Block))
        {
            if (repaired is null || mirror is not { } running)
            {
                // The update of a damaged replica overwrites all that differs.
                await KeepAsync([.. piece], token);
                repaired = null;
            }
            else if ((repaired += await RepairAsync(file, piece, running, token)) > RepairsMax)
            {
                repaired = null;
            }
        }

        file.Uncache();
        Stored?.Complete();
        return repaired;
    }

    /// <summary>Compares the whole disk, and changes nothing.</summary>
    private async Task<List<Difference>> ScanAsync(HostFile file, CancellationToken token)
    {
        List<Difference> found = [];
        long at = 0;
        while (at < replica.Bytes)
        {
            Report?.Invoke(new TransferProgress("comparison", at, replica.Bytes));

            // Nothing pauses once the replica is known to protect nothing.
            bool isUrgent = found.Count > (mirror is null ? 0 : RepairsMax);
            if (at % HoleBytes == 0 && await AreBothEmptyAsync(file, at, token))
            {
                await KeepPaceAsync(HoleBytes, isHole: true, isUrgent, token);
                at += HoleBytes;
                continue;
            }

            (byte[] equal, Difference[] differences) = await CompareAsync(file, at, token);
            if (differences is not [] && mirror is not null && !isUrgent)
            {
                await Task.Delay(Settling, time, token);
                file.Uncache();
                (equal, differences) = await CompareAsync(file, at, token);
            }

            found.AddRange(differences);
            Stored?.Add(at, equal);
            int bytes = BytesAt(at);
            file.NoteCopied(bytes);
            bool isHole = !_piece.AsSpan(0, bytes).ContainsAnyExcept((byte)0);
            await KeepPaceAsync(bytes, isHole, isUrgent, token);
            at += bytes;
        }

        return found;
    }

    private async Task KeepPaceAsync(int bytes, bool isHole, bool isUrgent, CancellationToken token)
    {
        if (pace is not null && !isUrgent)
        {
            await pace.WaitAsync(isHole ? bytes / HoleSpeedup : bytes, token);
        }
    }

    private async Task<bool> AreBothEmptyAsync(HostFile file, long at, CancellationToken token) =>
        at + HoleBytes <= replica.Bytes && file.IsHole(at, HoleBytes)
        && !(await SumsOfReplicaAsync(at, HoleBytes, token)).AsSpan().ContainsAnyExcept((byte)0);

    private async Task<byte[]> SumsOfReplicaAsync(long at, int bytes, CancellationToken token)
    {
        byte[] sums = [];
        async Task AskAsync(CancellationToken t) => sums = await replica.SumsAsync(await replica.AskSumsAsync(Key, at, bytes, t), t);
        return await TimeLimit.TryAsync(AskAsync, Timeout, time, token)
            ? sums
            : throw new IOException($"the replica of disk '{disk.Name}' cannot be read");
    }

    /// <summary>Whether the checksums prove damage of the disk, and none of the replica.</summary>
    private async Task<bool> IsDiskWrongAsync(List<Difference> found, CancellationToken token)
    {
        if (!found.Exists(d => d.Match == Match.Replica))
        {
            return false;
        }

        // A write is in the bitmap only when it has completed.
        await (mirror?.Guest.Graph.DrainAsync(disk, token) ?? Task.CompletedTask);
        RangeSet written = await Stored!.WrittenAsync(replica.Bytes, token);
        Match[] proven = [.. found.Where(d => !written.Overlaps(d.Block)).Select(d => d.Match)];
        return proven.Contains(Match.Replica) && !proven.Contains(Match.Disk);
    }

    /// <summary>Marks the disks, which makes the VM fail over. The blocks are saved too, because that failover may be impossible.</summary>
    /// <exception cref="IOException">Always.</exception>
    private async Task GiveUpDiskAsync(List<Difference> found, CancellationToken token)
    {
        string error = $"its disk {disk.Name} returns other data than was written, and its replica is right";
        try
        {
            await KeepAsync([.. found.Select(d => d.Block)], token);
        }
        finally
        {
            if (!token.IsCancellationRequested)
            {
                Mark!.Note(error);
            }
        }

        throw new IOException($"{disk.Path} is damaged");
    }

    /// <param name="suspects">The blocks that differed, by the position of their piece.</param>
    /// <returns>The number of blocks that were sent again.</returns>
    private async Task<int> RepairAsync(
        HostFile file, IGrouping<long, DiskRange> suspects, (QmpMonitor Guest, MirrorRelay Relay) running, CancellationToken token)
    {
        // Each write is now either complete on both nodes, or removes its range from the expected ones.
        running.Relay.Expect(new RangeSet(suspects));
        await running.Guest.Graph.DrainAsync(disk, token);
        if ((await running.Guest.ReportAsync(token)).State != GuestState.Running)
        {
            // A write that has failed on a full disk is on the replica already. QEMU repeats it when the guest continues.
            throw new IOException($"disk '{disk.Name}' is not compared, because its guest is paused");
        }

        file.Uncache();
        (_, Difference[] differing) = await CompareAsync(file, suspects.Key, token);

        // A write that began after the first drain can be on the disk before it reaches the relay.
        await running.Guest.Graph.DrainAsync(disk, token);
        DiskRange[] wrong = [.. differing.Select(d => d.Block).Where(running.Relay.Lacks)];
        await KeepAsync(wrong, token);
        await running.Relay.FillAsync(file, (_, _) => { }, token);
        return wrong.Length;
    }

    private int BytesAt(long at) => (int)Math.Min(_piece.Length, replica.Bytes - at);

    /// <summary>Compares one piece.</summary>
    /// <returns>The checksums as for <see cref="StoredSums.Add"/>, and the blocks that differ.</returns>
    private async Task<(byte[] Equal, Difference[] Differences)> CompareAsync(HostFile file, long at, CancellationToken token)
    {
        int bytes = BytesAt(at);
        byte[] sums = await SumsOfReplicaAsync(at, bytes, token);
        if (await file.ReadAtAsync(_piece.AsMemory(0, bytes), at, token) != bytes)
        {
            throw new IOException($"disk '{disk.Name}' cannot be read");
        }

        ShortDisk.ThrowIfAny(disk);
        if (Mark?.Error is not null)
        {
            throw new IOException($"disk '{disk.Name}' is not compared, because a request to the disks of its VM has failed");
        }

        using var sum = new BlockSum(Key);
        List<Difference> differences = [];
        for (int offset = 0; offset < bytes; offset += BlockSum.BlockBytes)
        {
            var block = new DiskRange(at + offset, at + Math.Min(offset + BlockSum.BlockBytes, bytes));
            Span<byte> answered = sums.AsSpan(ReplicationServer.SumBytesOf(offset), BlockSum.Bytes);
            UInt128 own = sum.Of(_piece.AsSpan(offset, (int)block.Bytes));
            UInt128 other = BinaryPrimitives.ReadUInt128BigEndian(answered);
            if (own != other)
            {
                UInt128? last = Stored?.LastOf(block.From);
                differences.Add(new Difference(block, last == own ? Match.Disk : last == other ? Match.Replica : Match.Neither));
                answered.Clear();
            }
        }

        return (sums, [.. differences]);
    }

    private async Task KeepAsync(DiskRange[] blocks, CancellationToken token)
    {
        try
        {
            if (!await TimeLimit.TryAsync(t => replica.KeepAsync(blocks, isOptional: false, t), Timeout, time, token))
            {
                throw new IOException("no answer");
            }
        }
        catch (IOException e)
        {
            throw new IOException(
                $"{disk.Path} differs from its replica, whose node cannot save the differing blocks and may lack disk space", e);
        }
    }

    private readonly record struct Difference(DiskRange Block, Match Match);
}
