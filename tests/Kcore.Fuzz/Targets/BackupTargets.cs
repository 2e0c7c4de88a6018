using System.Security.Cryptography;
using System.Text;
using Kcore.Client;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Files;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Fuzz.Targets;

/// <summary>The checksums and the manifest of a backup, the checksums that a node sends, and the settings of an off-site repository.</summary>
internal static class BackupTargets
{
    public static readonly Func<FuzzTarget>[] All = [Stored, Sent, Records, Secrets, Repositories, Shares, Locks, GuestPaths];

    /// <summary>The input lacks the SHA-256 at its end, because no changed file would get past it.</summary>
    private static FuzzTarget Stored()
    {
        using var file = new MemoryStream();
        SumsFile.Write(file, 1L << 30, key: 7, [new(0, 1), new(1, 3), new(9000, 5)]);
        return new FuzzTarget("backup-sums", new ByteMutator(isBigEndian: true), [file.ToArray()[..^SHA256.HashSizeInBytes]], bytes =>
        {
            using var sums = new SumsFile("f", new MemoryStream([.. bytes, .. SHA256.HashData(bytes)]));
            long[] blocks = [.. sums.Blocks().Select(b => b.Block)];
            return blocks.SequenceEqual(blocks.Distinct().Order()) && blocks.All(b => b * BlockSum.BlockBytes < sums.Size)
                ? blocks
                : throw new FuzzFailureException("Blocks are out of order or outside the disk.", bytes);
        })
        {
            IsRefusal = exception => exception is InvalidDataException,
        };
    }

    /// <summary>A name that is no lock has null as its result, so no exception is a refusal.</summary>
    private static FuzzTarget Locks() => new(
        "backup-lock",
        new ByteMutator(isBigEndian: true),
        [Encoding.UTF8.GetBytes(new LockEntry(LockKind.Merge, "node-b", 4711, "0123456789abcdef", "89abcdef", 12).Name)],
        bytes =>
        {
            string name = Encoding.UTF8.GetString(bytes);
            LockEntry? entry = LockEntry.Parse(name);
            return entry is null || entry.Name == name ? name : throw new FuzzFailureException("The entry has another name.", bytes);
        });

    private static FuzzTarget Sent() => new(
        "backup-sum-stream",
        new ByteMutator(isBigEndian: true),
        [SentSums()],
        bytes =>
        {
            long[] blocks = [.. SumStream.Read(new MemoryStream(bytes)).Select(b => b.Block)];
            return blocks.SequenceEqual(blocks.Distinct().Order()) ? blocks : throw new FuzzFailureException("Blocks are out of order.", bytes);
        })
    {
        IsRefusal = exception => exception is InvalidDataException or EndOfStreamException,
    };

    /// <summary>A damaged manifest has a fault as its result, so no exception is a refusal.</summary>
    private static FuzzTarget Records() => new(
        "backup-record",
        new ByteMutator(isBigEndian: true),
        [
            """
            - {kind: Network, metadata: {name: private}, spec: {type: vxlan}}
            - kind: VM
              metadata:
                name: web-01
              node: node-a
              instanceId: 00000000000000a1
              checksums: disk0, data
              clusterVms: web-01=00000000000000a1,db
              withGroupsAndSchedules: true
            """u8.ToArray(),
        ],
        bytes => BackupRecord.Parse(Encoding.UTF8.GetString(bytes)) is { Fault: null } record ? record : null)
    {
        // YamlDotNet keeps a mark and a node for every token.
        AllocationBase = 512 * 1024,
        AllocationPerByte = 2048,
        Cost = 4,
    };

    private static FuzzTarget Secrets() => new(
        "repository-secret",
        new ByteMutator(isBigEndian: true),
        ["correct horse\n"u8.ToArray(), "# far\nexport RESTIC_PASSWORD='a b'\r\naws_access_key_id = \"KEY\"\nRESTIC_REST_USERNAME=me\n"u8.ToArray()],
        bytes =>
        {
            var secret = RepositorySecret.Parse(Encoding.UTF8.GetString(bytes));
            bool isSafe = secret.Variables.All(v => v.Key.All(c => char.IsAsciiLetterOrDigit(c) || c == '_') && !v.Value.AsSpan().ContainsAny('\0', '\n'));
            return isSafe && secret.Variables["RESTIC_PASSWORD"].Length > 0 ? secret : throw new FuzzFailureException("The environment is invalid.", bytes);
        })
    {
        IsRefusal = exception => exception is ProblemException,
    };

    private static FuzzTarget Repositories() => new(
        "restic-repository",
        new ByteMutator(isBigEndian: true),
        [
            "sftp:backup@far.example:/srv/kcore"u8.ToArray(), "S3:https://s3.example/bucket"u8.ToArray(), "rest:https://me@far.example:8000/a"u8.ToArray(),
            "rclone:far:kcore"u8.ToArray(), "/mnt/usb"u8.ToArray(),
        ],
        bytes => ResticRepository.Check(Encoding.UTF8.GetString(bytes)) is var address && ResticRepository.Check(address) == address
            ? address
            : throw new FuzzFailureException("The usual form changes when it is checked again.", bytes))
    {
        IsRefusal = exception => exception is ProblemException,
    };

    private static FuzzTarget GuestPaths() => new(
        "guest-path",
        new ByteMutator(isBigEndian: true),
        ["/../etc/nginx/./a b"u8.ToArray(), @"C:\Users\.\me"u8.ToArray()],
        bytes =>
        {
            string path = GuestPath.Of(Encoding.UTF8.GetString(bytes)), name = GuestPath.NameOf(path);
            bool isPlain = name is not ("" or "." or "..") && !name.Contains('/', StringComparison.Ordinal);
            return isPlain && GuestPath.Quoted(path)[1..^1].All(c => char.IsAsciiLetterOrDigit(c) || c == '\\')
                ? path
                : throw new FuzzFailureException("The name can leave its directory, or the path is no plain argument.", bytes);
        })
    {
        IsRefusal = exception => exception is ProblemException,
    };

    private static FuzzTarget Shares() => new(
        "share-address",
        new ByteMutator(isBigEndian: true),
        ["nfs://[fd00::1]:2049/a/b"u8.ToArray(), "smb://OFFICE;me@nas/my%20vm$"u8.ToArray(), "nas:/a"u8.ToArray(), @"\\nas\a"u8.ToArray()],
        bytes =>
        {
            string text = Encoding.UTF8.GetString(bytes);
            ShareAddress? share = ShareAddress.Parse(text) ?? ShareAddress.ParseOtherForm(text, _ => false);
            return share is null || (ShareAddress.Parse(share.MountPoint) == share && !share.MountPoint.Any("\n,%\\\"'".Contains))
                ? share
                : throw new FuzzFailureException("The mount point is ambiguous, or is not plain text in a unit.", bytes);
        })
    {
        IsRefusal = exception => exception is ProblemException,
    };

    private static byte[] SentSums()
    {
        using var sum = new BlockSum(7);
        return [.. SumStream.Greeting, .. SumStream.FrameOf(sum, 0, new byte[70_000]), .. SumStream.FrameOf(sum, 1 << 20, [1]), SumStream.End];
    }
}
