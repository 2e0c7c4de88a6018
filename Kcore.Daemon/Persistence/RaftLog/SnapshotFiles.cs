using Kcore.Raft;

namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>A snapshot with its origin.</summary>
/// <param name="Snapshot">The state.</param>
/// <param name="IsInstalled">
/// True if the leader sent the snapshot; the local log may then end before it. False if this member took the snapshot from its own state.
/// </param>
internal sealed record StoredSnapshot(RaftSnapshot Snapshot, bool IsInstalled);

/// <summary>Manages the snapshot files of a store. The two newest are kept, and the log reaches back to the older of them.</summary>
internal static class SnapshotFiles
{
    private const string Prefix = "snapshot-";
    private const uint Magic = 0x4E53_434B; // "KCSN"
    private const byte Version = 1;

    public static void Write(IFileLayer files, UInt128 storeId, StoredSnapshot stored)
    {
        var writer = new FieldWriter(stored.Snapshot.Data.Length + 512);
        writer.U8(Version);
        writer.Id(storeId);
        writer.Flag(stored.IsInstalled);
        RaftMessageCodec.WriteSnapshot(writer, stored.Snapshot);
        SealedFile.Write(files, $"{Prefix}{stored.Snapshot.Index:D20}", Magic, writer.Written);
    }

    /// <summary>Returns the indexes of all snapshot files, in ascending order.</summary>
    public static IReadOnlyList<ulong> List(IFileLayer files) =>
    [
        .. files.List()
            .Where(name => name.StartsWith(Prefix, StringComparison.Ordinal) && ulong.TryParse(name.AsSpan(Prefix.Length), out _))
            .Select(name => ulong.Parse(name.AsSpan(Prefix.Length))),
    ];

    /// <summary>Returns the newest readable snapshot, or null.</summary>
    public static StoredSnapshot? ReadNewest(IFileLayer files, UInt128 storeId)
    {
        foreach (ulong index in List(files).Reverse())
        {
            if (!SealedFile.TryRead(files, $"{Prefix}{index:D20}", Magic, RaftSnapshot.DataBytesMax + 65536, out byte[]? body))
            {
                continue;
            }

            var reader = new FieldReader(body);
            byte version = reader.U8();
            if (version > Version)
            {
                // Do not fall back to an older snapshot, because the log after it may already be deleted.
                throw new NewerVersionException($"The snapshot at {index} (format {version})");
            }

            bool isOurs = version == Version && reader.Id() == storeId;
            bool isInstalled = reader.Flag();
            if (RaftMessageCodec.ReadSnapshot(ref reader) is { } snapshot && isOurs && reader.IsAtValidEnd && snapshot.Index == index)
            {
                return new StoredSnapshot(snapshot, isInstalled);
            }

            if (isOurs && !reader.IsAtValidEnd)
            {
                // The checksum is correct, so the file is not damaged. A newer version wrote fields that this version does not know.
                throw new NewerVersionException($"The snapshot at {index}");
            }
        }

        return null;
    }

    /// <summary>Deletes all snapshots except the two newest. Returns the index of the older of these two, or 0 if there is only one.</summary>
    public static ulong DeleteOld(IFileLayer files)
    {
        IReadOnlyList<ulong> all = List(files);
        for (int i = 0; i < all.Count - 2; i++)
        {
            files.Delete($"{Prefix}{all[i]:D20}");
        }

        return all.Count >= 2 ? all[^2] : 0;
    }
}
