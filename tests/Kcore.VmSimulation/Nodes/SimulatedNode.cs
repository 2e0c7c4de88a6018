using System.Collections.Immutable;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Kcore.Raft;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Nodes;

/// <summary>A machine with the state that outlasts its daemons.</summary>
internal sealed class SimulatedNode(SimulatedCluster cluster, NodeId id, Machine machine) : IDisposable
{
    private readonly List<StateDatabase> _databases = [];
    private VmSet? _lastRecords;

    public SimulatedCluster Cluster => cluster;

    public NodeId Id => id;

    public MemberId MemberId => new(id.Value, 1);

    public string Name => machine.Name;

    public Machine Machine => machine;

    /// <summary>Null while none runs.</summary>
    public SimulatedDaemon? Daemon { get; private set; }

    /// <summary>Counts the starts of daemons.</summary>
    public uint Epoch { get; private set; }

    /// <summary>Only nodes on the same side of a split reach each other.</summary>
    public int Side { get; set; }

    /// <summary>Null if its link has no limit.</summary>
    public double? BytesPerSecond { get; set; }

    /// <summary>When it went off for good. Null if it did not.</summary>
    public TimeSpan? DiedAt { get; set; }

    /// <summary>Whether a check keeps the host off, so that the end of an older fault does not start it.</summary>
    public bool IsKeptOff { get; set; }

    /// <summary>When the last daemon started.</summary>
    public TimeSpan StartedAt { get; private set; }

    /// <summary>When a daemon last ended in order. Null if none did.</summary>
    public TimeSpan? StoppedAt { get; private set; }

    /// <summary>Whether the daemon hangs, or has ended without notice.</summary>
    public bool HasFailed => Daemon is null ? !(StoppedAt >= StartedAt) : Daemon.Process.IsFrozen;

    public bool IsFull => machine.Volumes.Any(volume => volume.IsFull);

    /// <summary>Whether its Raft log can confirm entries. On a full drive it can, because it has reserved space.</summary>
    public bool CanVote => !machine.SystemDrive.IsDead;

    /// <summary>Whether its Raft log has failed to write. Until an entry arrives, the daemon knows nothing of a dead drive.</summary>
    public bool HasLogStopped { get; set; }

    public bool CanStore => machine.SystemDrive is { IsFull: false, IsDead: false };

    /// <summary>The stored records, also while no daemon runs.</summary>
    public IEnumerable<VmRecord> Records => (Daemon?.Table.Current.Current ?? _lastRecords)?.Records.Values ?? [];

    public bool IsWitness { get; init; }

    public bool IsDrained { get; set; }

    /// <summary>The database with which the next daemon starts.</summary>
    public StateDatabase? Stored { get; set; }

    /// <summary>The stored catalog, by origin.</summary>
    public ImmutableSortedDictionary<NodeId, Publication> Known { get; set; } = ImmutableSortedDictionary<NodeId, Publication>.Empty;

    public VmRecord? Find(string vm) => (Daemon?.Table.Current.Current ?? _lastRecords)?.Find(vm);

    public bool Hears(SimulatedNode other) => other.Side == Side && other.Daemon is { Process.IsWorking: true }
        && (cluster.Wiring.IsDirect(this, other) || cluster.Wiring.RelayOf(this, other) is not null);

    /// <summary>Boots the machine and starts a daemon, as far as they do not run. A dead host stays off.</summary>
    public void Start()
    {
        if (DiedAt is not null || IsKeptOff)
        {
            return;
        }

        if (!machine.IsOn)
        {
            machine.Boot();
        }

        if (Daemon is null)
        {
            HasLogStopped = false;
            (Epoch, StartedAt) = (Epoch + 1, cluster.Scheduler.Now);
            machine.Note($"starts its daemon{(machine.Systemd is null ? " without systemd" : "")}");
            StateDatabase database = CopyOf(Stored);
            Daemon = new SimulatedDaemon(this, database);

            // The code of a crashed daemon can still write to its database, but not to this copy.
            Daemon.Process.Exited += status =>
            {
                cluster.NoteFault();
                StoppedAt = status == 0 ? cluster.Scheduler.Now : StoppedAt;
                (_lastRecords, Daemon, Stored) = (Daemon.Table.Current.Current, null, CopyOf(database));
            };
            FollowSystemDrive();
            Daemon.Start();
        }
    }

    /// <summary>Lets each write to the database fail while its drive is full or dead. Call this after a change of the drive.</summary>
    public void FollowSystemDrive() => Daemon?.Get<StateDatabase>().Read(connection =>
    {
        SqlStatement.Run(connection, CanStore ? "PRAGMA query_only=OFF" : "PRAGMA query_only=ON");
        return connection;
    });

    /// <summary>Returns a real database in memory. It is empty if there is no original.</summary>
    public StateDatabase CopyOf(StateDatabase? original)
    {
        var copy = StateDatabase.Open(":memory:");
        _databases.Add(copy);
        original?.Read(from => from).BackupDatabase(copy.Read(to => to));
        return copy;
    }

    public void Dispose() => _databases.ForEach(database => database.Dispose());
}
