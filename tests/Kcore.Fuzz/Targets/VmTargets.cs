using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Seed;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Fuzz.Targets;

/// <summary>Replies of hypervisors, user data for guests, and disks from other nodes.</summary>
internal static class VmTargets
{
    public static readonly Func<FuzzTarget>[] All = [Qmp, Keys, Labels, UserDataText, Disk, Copy, Requests, Replica, Snapshot, Folder];

    private static FuzzTarget Folder() => Text(
        "left-snapshot-folder",
        ["db.0123456789abcdef0123456789abcdef.snapshots", "db.0123456789abcdef0123456789abcdef.fast.snapshots", "db.copy"],
        name => LeftFolder.Parse(name, VmDirectories.Usual)?.FormerName ?? "");

    private static FuzzTarget Snapshot() => new(
        "snapshot-list",
        new JsonMutator("\"Disks\"", "\"Next\"", "\"Name\"", "\"Storage\"", "\"../x\""),
        [Encoding.UTF8.GetBytes(new SnapshotList([new("data", 1 << 20, 0) { Storage = "fast" }], [new("log", 1, 1)]).ToJson())],
        bytes => SnapshotList.Parse(Encoding.UTF8.GetString(bytes)));

    private static FuzzTarget Qmp() => new(
        "qmp-messages",
        new JsonMutator("\"return\"", "\"error\"", "\"event\"", "\"id\"", "\"QMP\"", "\"SHUTDOWN\"", "{\"reason\":\"guest-shutdown\"}"),
        [
            .. new[]
            {
                """{"QMP": {"version": {"qemu": {"micro": 22, "minor": 2, "major": 7}, "package": "Debian"}, "capabilities": ["oob"]}}""",
                """{"return": {"status": "running", "singlestep": false, "running": true}, "id": 7}""",
                """{"id": 8, "error": {"class": "GenericError", "desc": "Cannot find device"}}""",
                """{"timestamp": {"seconds": 1, "microseconds": 2}, "event": "SHUTDOWN", "data": {"guest": true, "reason": "guest-shutdown"}}""",
            }.Select(line => Encoding.UTF8.GetBytes(line + "\r\n")),
        ],
        bytes =>
        {
            // A stream in memory completes synchronously.
            using var stream = new MemoryStream(bytes);
            var reader = new QmpReader(stream);
            List<QmpMessage> messages = [];
            while (reader.ReadAsync(CancellationToken.None).AsTask().GetAwaiter().GetResult() is { } message)
            {
                messages.Add(message);
            }

            return messages.Count > 0 ? messages : null;
        })
    {
        IsRefusal = exception => exception is InvalidDataException,
    };

    private static FuzzTarget Keys() => Text(
        "ssh-keys",
        [
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u me@laptop\n",
            "# old\r\n\r\nfrom=\"10.0.0.0/8\",command=\"a \\\" b\" ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u\r\n",
        ],
        text => _ = SshKeys.Parse(text, "sshKeys").Count(SshKeyLine.HasSeveralKeys));

    private static FuzzTarget Labels() => Text(
        "vm-labels", ["env=prod,team=shop", " web , example.org/tier = 1,web="], text => VmNotes.CheckLabels(LabelText.Parse(text)) ?? "");

    private static FuzzTarget UserDataText() => Text(
        "user-data",
        [
            "#cloud-config\nusers: [default, {name: a, groups: &g [sudo]}]\nruncmd:\n  - [echo, \"a\\u0020b\"]\n  - |\n    b\n",
            "#!/bin/sh\necho hi\n",
        ],
        UserData.Check) with
    {
        // The YAML parser creates events and nodes for the text.
        AllocationPerByte = 4096,
    };

    /// <summary>The disks of a VM that another node sends. Each input gets a correct checksum, which random changes would never produce.</summary>
    private static FuzzTarget Disk()
    {
        const int Size = 256 * 1024;
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-fuzz-");
        string source = Path.Combine(directory.FullName, "source"), variables = Path.Combine(directory.FullName, "variables");
        File.WriteAllBytes(variables, [1, 2, 3]);
        using (FileStream written = File.Create(source))
        {
            written.Write("start"u8);
            written.Position = Size / 2;
            written.Write("middle"u8);
            written.SetLength(Size);
        }

        // The fuzzer is synchronous, and this program has no other work for the thread.
        using var sent = new MemoryStream();
        var disks = new DiskSet(new Disk(VmDisk.ForBoot(0), source), new Disk(new VmDisk("data", 0, 0), source));
        DiskStream.SendAsync(disks, variables, sent, _ => { }, CancellationToken.None).GetAwaiter().GetResult();

        // The open files remain usable after they are deleted.
        var disk = new SparseFile(Path.Combine(directory.FullName, "disk"));
        var further = new SparseFile(Path.Combine(directory.FullName, "further"));
        var store = new SparseFile(Path.Combine(directory.FullName, "store"));
        directory.Delete(recursive: true);
        return new FuzzTarget(
            "vm-disk",
            new ByteMutator(isBigEndian: true),
            [sent.ToArray()[..^(DiskStream.HeaderBytes + SHA256.HashSizeInBytes)]],
            pieces =>
            {
                byte[] end = [255, .. new byte[11], SHA256.HashSizeInBytes];
                byte[] checksum = SHA256.HashData([.. pieces, .. end]);

                // A stream in memory completes synchronously, and the files are written synchronously.
                using var stream = new MemoryStream([.. pieces, .. end, .. checksum]);
                DiskStream.ReceiveAsync(stream, [(disk, Size), (further, Size)], store, [], CancellationToken.None).GetAwaiter().GetResult();
                return (disk.Length, further.Length) == (Size, Size) ? "received" : throw new FuzzFailureException($"Disks of {disk.Length} and {further.Length} bytes were accepted.", pieces);
            })
        {
            IsRefusal = exception => exception is InvalidDataException or EndOfStreamException,
            Prepare = () =>
            {
                disk.Clear();
                further.Clear();
                store.Clear();
            },

            // The receiver has a buffer for the largest piece.
            AllocationBase = 2 * DiskStream.MaxPiece,
            Cost = 50,
        };
    }

    /// <summary>The copy of a disk that another node writes by NBD.</summary>
    private static FuzzTarget Copy()
    {
        const int Size = 256 * 1024;
        string path = Path.GetTempFileName();
        SafeFileHandle disk = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
        RandomAccess.SetLength(disk, Size);

        // The open file remains usable after it is deleted.
        File.Delete(path);
        byte[] flags = [0, 0, 0, 3], go = [.. "IHAVEOPT"u8, 0, 0, 0, 7, 0, 0, 0, 10, 0, 0, 0, 4, .. "copy"u8, 0, 0];
        byte[] key = BlockSum.BytesOf(7);
        return new FuzzTarget(
            "vm-copy",
            new ByteMutator(isBigEndian: true),
            [
                [.. flags, .. "IHAVEOPT"u8, 0, 0, 0, 8, 0, 0, 0, 0, .. go, .. Request(CopyCommand.Write, 4096, 5), 1, 2, 3, 4, 5, .. Request(CopyCommand.Flush, 0, 0), .. Request(CopyCommand.Disconnect, 0, 0)],
                [.. flags, .. go, .. Request(CopyCommand.WriteZeroes, Size - 5, 5), .. Request(CopyCommand.Trim, 0, 4096)],
                [.. flags, .. go, .. Request(CopyCommand.Sums, 5, Size - 5), .. key, .. Request(CopyCommand.Sums, 0, 0), .. key],
                [.. flags, .. go, .. Request(CopyCommand.Checkpoint, 0, 8), .. "mirror.1"u8, .. Request(CopyCommand.Disconnect, 0, 0)],
            ],
            bytes =>
            {
                // The fuzzer is synchronous, and this program has no other work for the thread.
                using var client = new RecordedClient(bytes);
                new ReplicationServer(new LinuxFile(disk), Size, isSound: true).ServeAsync(client, CancellationToken.None).GetAwaiter().GetResult();
                return RandomAccess.GetLength(disk) == Size ? "served" : throw new FuzzFailureException("The size of the disk has changed.", bytes);
            })
        {
            // The server has a buffer for a piece of a request.
            AllocationBase = 512 * 1024,
            AllocationPerByte = 512,
            Cost = 50,
        };
    }

    /// <summary>The requests that QEMU sends to a relay, and that a relay sends to a replica.</summary>
    private static FuzzTarget Requests()
    {
        const int Size = 256 * 1024, Long = RequestReader.PieceBytes + 512;
        return new FuzzTarget(
            "vm-copy-requests",
            new ByteMutator(isBigEndian: true),
            [
                [.. Request(CopyCommand.Write, Size - Long, Long), .. new byte[Long], .. Request(CopyCommand.Flush, 0, 0)],
                [.. Request(CopyCommand.Read, 0, 512), .. Request(CopyCommand.WriteZeroes, 0, Size), .. Request(CopyCommand.Write, 4096, 2), 1, 2],
                [.. Request(CopyCommand.Sums, 5, Size - 5), .. BlockSum.BytesOf(7), .. Request(CopyCommand.Checkpoint, 0, 8), .. "mirror.1"u8],
            ],
            bytes =>
            {
                var reader = new RequestReader(Size);
                ReadOnlyMemory<byte> rest = bytes;
                int pieces = 0;
                for (; reader.TryRead(ref rest, out RequestPiece piece); pieces++)
                {
                    CopyRequest request = piece.Request;
                    bool isInside = request.Command == CopyCommand.Checkpoint || (UInt128)request.At + request.Length <= Size;
                    if (!isInside || piece.Data.Length != request.DataLength || piece.Data.Length > RequestReader.PieceBytes)
                    {
                        throw new FuzzFailureException($"{request} was accepted with {piece.Data.Length} bytes.", bytes);
                    }
                }

                return pieces > 0 ? pieces : null;
            })
        {
            IsRefusal = exception => exception is InvalidDataException,
        };
    }

    /// <summary>The first frame of a stream for a replica.</summary>
    private static FuzzTarget Replica()
    {
        static byte[] Write(object request) =>
            JsonSerializer.SerializeToUtf8Bytes((ReplicaRequest)request, ReplicaJson.Default.ReplicaRequest);
        return new FuzzTarget(
            "vm-replica-stream",
            new JsonMutator("\"Vm\"", "\"Copy\"", "\"Disk\"", "\"IsComparison\"", "\"../x\""),
            [Write(new ReplicaRequest(UInt128.MaxValue, 1, VmDisk.Boot)), Write(new ReplicaRequest(7, 0, "data", IsComparison: true))],
            bytes => ReplicaStreams.Decode(bytes))
        {
            IsRefusal = exception => exception is InvalidDataException,
            Write = Write,
        };
    }

    private static byte[] Request(CopyCommand command, ulong at, uint length)
    {
        byte[] bytes = new byte[CopyRequest.HeaderBytes];
        new CopyRequest(command, 0, 7, at, length).Write(bytes);
        return bytes;
    }

    /// <summary>A connection whose other side has sent everything already, and ignores the answers.</summary>
    private sealed class RecordedClient(byte[] bytes) : MemoryStream(bytes, writable: false)
    {
        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) => ValueTask.CompletedTask;
    }

    private static FuzzTarget Text(string name, string[] samples, Func<string, object> read) => new(
        name, new ByteMutator(isBigEndian: true), [.. samples.Select(Encoding.UTF8.GetBytes)], bytes => read(Encoding.UTF8.GetString(bytes)))
    {
        IsRefusal = exception => exception is RefusedException,
    };
}
