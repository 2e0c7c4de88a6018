using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class StorageText
{
    private static readonly (string Title, Func<StorageSpace, long> Bytes)[] Figures =
    [
        ("SIZE", space => space.SizeBytes), ("FREE", space => space.FreeBytes), ("DISKS", space => space.DiskBytes),
        ("SNAPSHOTS", space => space.SnapshotBytes), ("REPLICAS", space => space.ReplicaBytes), ("IMAGES", space => space.ImageBytes),
        ("DETACHED", space => space.DetachedBytes),
    ];

    public static string NameOf(StorageInfo storage) => $"{storage.Node}/{storage.Name}";

    public static void WriteList(TextWriter output, ImmutableArray<StorageInfo> storages, bool isWide)
    {
        Column[] path = isWide ? [new("PATH")] : [];
        Table.Write(
            output,
            [new("NODE"), new("STORAGE"), .. Figures.Select(figure => new Column(figure.Title, Right: true)), .. path],
            storages.Select(storage => RowOf(storage, isWide)));
        foreach (StorageInfo storage in storages.Where(storage => storage.Reason is not null))
        {
            output.WriteLine(Printable.Of($"Storage {storage.Name} of node {storage.Node} cannot be read: {storage.Reason}"));
        }
    }

    private static ImmutableArray<string> RowOf(StorageInfo storage, bool isWide) =>
    [
        storage.Node,
        storage.Name,
        .. Figures.Select(figure => storage.Space is null ? "-" : ByteSize.Text(figure.Bytes(storage.Space))),
        .. isWide ? [storage.Path] : Array.Empty<string>(),
    ];
}
