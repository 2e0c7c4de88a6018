using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Which of the backups that a schedule has made of a VM the live nodes can read. Pure.</summary>
/// <param name="Revision">As <see cref="BackupSight.Revision"/>.</param>
/// <param name="Readers">The live nodes that may have the directory. The one with the latest backup comes first.</param>
internal sealed record BackupReach(ulong Revision, ImmutableArray<BackupReader> Readers)
{
    /// <summary>Each reader publishes a fact for each VM, so a large cluster needs a limit.</summary>
    private const int ReadersMax = 8;

    /// <summary>The name of a backup has whole seconds.</summary>
    private static readonly TimeSpan Rounding = TimeSpan.FromSeconds(1);

    public static BackupReach None { get; } = new(0, []);

    /// <summary>The latest backup that can be restored now.</summary>
    public BackupFact? Latest => Readers.FirstOrDefault()?.Latest;

    /// <summary>A later backup that no live node can read.</summary>
    public BackupFact? Unreachable { get; init; }

    /// <summary>Returns the nodes that read the directory. If one of the schedule is down, others may have the share.</summary>
    public static string[] NodesOf(BackupSchedule schedule, IReadOnlySet<string> live) =>
    [
        .. schedule.Nodes.Where(live.Contains)
            .Union(schedule.Nodes.All(live.Contains) ? [] : live.Order(StringComparer.Ordinal), StringComparer.Ordinal)
            .Take(ReadersMax),
    ];

    /// <summary>Returns whether a backup in a directory is the one that a node began at a time, or a later one.</summary>
    public static bool Covers(DateTimeOffset? found, DateTimeOffset? made) => made - found < Rounding;

    /// <param name="facts">What all nodes have published about the VM and the schedule.</param>
    /// <param name="made">The one with the latest backup. Any later date comes from a wrong clock.</param>
    /// <param name="nodes">As from <see cref="NodesOf"/>.</param>
    public static BackupReach Of(BackupSchedule schedule, BackupFact[] facts, BackupFact? made, string[] nodes, IReadOnlySet<string> live)
    {
        ulong revision = facts.Aggregate(0UL, (sum, f) => sum + f.Deletions + (ulong)(f.Made?.ToUnixTimeMilliseconds() ?? 0));
        bool isDeleted = made is not null && facts.Any(f => f.Deleted == made.Made);
        string place = schedule.Place;
        ImmutableArray<BackupReader> readers =
        [
            .. nodes.Union(facts.Where(f => f.Made is not null).Select(f => f.Node).Where(live.Contains), StringComparer.Ordinal)
                .Select(ReaderOf)
                .OrderByDescending(r => (r.Latest?.Made == made?.Made, ClockSkew.Rank(r.Latest?.Made, made?.Made)))
                .ThenByDescending(r => (r.Sight?.Revision == revision, r.Node == made?.Node)),
        ];
        return new(revision, readers) { Unreachable = isDeleted || readers.Any(r => r.Latest?.Made == made?.Made) ? null : made };

        // After a rename, a node can have a fact for each name.
        BackupSight? SightOf(string node) => facts.Where(f => f.Node == node && f.Sight?.Place == place)
            .MaxBy(f => (f.Sight!.Revision == revision, f.Made is null))?.Sight;

        BackupReader ReaderOf(string node) => new(node, SightOf(node), made is null ? null : LatestOf(node, SightOf(node), made));

        BackupFact? LatestOf(string node, BackupSight? sight, BackupFact last)
        {
            // Until a node has looked, it counts as having the backup, unless its directory is another one.
            bool mayShare = node == last.Node || (sight?.Directory is { } own && own == (SightOf(last.Node)?.Directory ?? own));
            if (sight is null || (sight.Revision != revision && mayShare))
            {
                return isDeleted ? null : last;
            }

            if (sight.Latest is not { } time)
            {
                return null;
            }

            // A much later date in another directory proves nothing, because a clock may have been wrong.
            BackupFact found = mayShare && Covers(time, last.Made)
                ? last
                : BackupOrder.Latest(facts.Where(f => Covers(time, f.Made) && ClockSkew.Agree(time, f.Made!.Value)))
                    ?? last with { Node = node, Made = time, MadeSerial = 0 };
            return found with { Count = sight.Count, Bytes = sight.Bytes, TotalBytes = sight.TotalBytes };
        }
    }
}

/// <param name="Sight">Null if the node has not read the directory.</param>
/// <param name="Latest">The latest backup that the node can read.</param>
internal sealed record BackupReader(string Node, BackupSight? Sight, BackupFact? Latest);
