using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus;

/// <summary>
/// Manages this node's copy of the replicated log: creates, opens, repairs and closes it. Every member of the cluster has such a copy. The log's group decides
/// whether the leader sends entries to this node and whether the node votes.
/// </summary>
internal sealed partial class ClusterConsensus(
    string directory, NodeIdentity identity, PeerConnector connector, EventLog events, TimeProvider time, Random random, ILogger logger) : IClusterConsensus, IAsyncDisposable
{
    private static readonly TimeSpan FoundingPause = TimeSpan.FromMilliseconds(50);
    private readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);

    // Serializes opening and closing. Several tasks do this: joining a cluster, leaving it, and repairing a failed store.
    private readonly SemaphoreSlim _door = new(1, 1);
    private readonly Published<ConsensusHolding> _holding = new(new ConsensusHolding(null, null));
    private bool _isCorrupt;
    private bool _isHanging;
    private bool _isDisposed;
    private CatalogHub? _catalog;
    private ClusterLoop? _cluster;
    private ProposalClient? _proposals;

    /// <summary>True if this node is the leader of the log.</summary>
    public bool Leads => Status is { Role: RaftRole.Leader };

    /// <summary>The open log, or null.</summary>
    public OpenConsensus? Open => _holding.Current.Open;

    /// <summary>The same as <see cref="Leads"/>, for a loop that must wake up when this changes.</summary>
    public bool LeadsNow(Watch read) => StatusNow(read) is { Role: RaftRole.Leader };

    /// <summary>True if this node is a voter.</summary>
    public bool Votes => Status is { Fault: ConsensusFault.None } status && status.Voters.Contains(status.Self);

    /// <summary>Id of the open store, or 0 if no store is open or the store has failed.</summary>
    public UInt128 Store => Status is { Fault: ConsensusFault.None } status ? status.Self.StoreId : 0;

    /// <summary>Null if this node has no open copy of the log.</summary>
    public LogStatus? Status => Open?.Loop.Status;

    /// <summary>
    /// The status when role, members or fault last changed. The loop that reads it wakes up when it changes, or when <see cref="Damage"/>, <see cref="Votes"/> or
    /// <see cref="Store"/> does.
    /// </summary>
    public LogStatus? StatusNow(Watch read) => read.Read(_holding).Open is { } open ? read.Read(open.Loop.Standing) : null;

    /// <summary>Why this node cannot use its copy of the log, or null if it can.</summary>
    public string? Damage => _holding.Current.Damage ?? Status?.FaultText;

    /// <summary>The log index at which this node's state was first found to differ from the leader's state; 0 if never.</summary>
    public ulong DivergedAt => Open?.State.Comparison is { IsEqual: false } comparison ? comparison.Index : 0;

    /// <summary>
    /// The highest log index that this node knows to be committed. It comes from the log if this node receives it, otherwise from the catalog. The value may be
    /// too low, but never too high.
    /// </summary>
    public ulong KnownIndex
    {
        get
        {
            LogStatus? status = Status;
            ulong own = status?.CommitIndex ?? 0;
            return status is { Fault: ConsensusFault.None, IsMember: true }
                ? own
                : (_cluster?.View.Current.Facts.From(NodeId.Raft).Values ?? []).Select(e => e.Version).Append(own).Max();
        }
    }

    public UInt128 NextStore { get; private set; } = Uid.NewRandom();

    public bool HasNeverAllocated => _catalog?.Current.Current.View.Pools.Count == 0 && (Open is not { } open || open.State.HasNeverAllocated);

    public bool IsInUse => !HasNeverAllocated || (_catalog is { } catalog && ClusterUse.IsIn(catalog.Current.Current.View));

    public bool KnowsUse => _catalog is { } catalog && ClusterUse.IsKnown(catalog.Current.Current, Leads);

    public bool HasOtherNodes => _catalog?.Current.Current.View.Admissions.Any(a => a.Node != identity.Id) ?? false;

    public int VoterCount => Math.Max(
        1, Status is { IsMember: true } status ? status.Voters.Length : _catalog?.Current.Current.View.Voters.Length ?? 0);

    // The catalog follows gossip with a short delay. Right after a change of clusters it may still contain the dissolve of the previous cluster.
    // The caller ignores that entry, because its target is the current cluster.
    public UInt128? DissolvedInto => Open?.State.DissolvedInto ?? _catalog?.Current.Current.View.Dissolved?.Target;

    public bool Decides
    {
        get
        {
            if (Status is { Fault: ConsensusFault.None, IsMember: true } status)
            {
                return !status.Leader.IsNone;
            }

            if (_catalog?.Current.Current is not { } now)
            {
                return false;
            }

            NodeId[] voters = [.. now.View.Voters];
            return voters.Count(v => now.Gossip.Members.Find(v) is { Status: MemberStatus.Alive }) > voters.Length / 2;
        }
    }

    public bool VotesAlone => Status is { Voters: [var only] } status && only == status.Self;

    public ImmutableArray<UInt128> GivenUpOn(NodeId node) => _catalog?.Current.Current.View is not { } view ? [] :
    [
        .. from vm in view.Origins.GetValueOrDefault(node)?.Vms ?? []
           where view.Protections.GetValueOrDefault(vm.Fact.Id) is { } row
               && (row.IsDeleted || (row.Owner != node && view.Vms.Any(other => other.Node == row.Owner && other.Fact.Id == row.Vm)))
           select vm.Fact.Id,
    ];

    public bool IsRemoved(NodeId node) => _catalog?.Current.Current.View.Removals.ContainsKey(node) ?? false;

    /// <summary>Sets the objects that themselves need this one, so that they cannot be constructor parameters.</summary>
    public void Connect(ClusterLoop cluster, CatalogHub catalog, ProposalClient proposals)
    {
        _cluster = cluster;
        _catalog = catalog;
        _proposals = proposals;
    }

    public async Task FoundAsync(ClusterRef cluster, string nodeName, CancellationToken token)
    {
        using (await Turn.TakeAsync(_door, token))
        {
            // Delete the remains of an interrupted founding: a store whose cluster was never recorded in the node's identity.
            Discard();
            Directory.CreateDirectory(directory);
            RaftStore.Found(new PosixFileLayer(directory), NewStore(cluster), CommandCodec.Encode(new ConsensusCommand.Found(cluster.Id, cluster.Epoch)));
            OpenStore(cluster);
        }

        OpenConsensus open = Open ?? throw new IOException($"the new log in {directory} cannot be opened: {Damage}");
        await RegisterFirstAsync(open, nodeName, token);
    }

    /// <summary>
    /// Registers the founder in its new log. No other node can do this, so the method waits for a slow disk or host. Only a failed store ends it.
    /// </summary>
    private async Task RegisterFirstAsync(OpenConsensus open, string nodeName, CancellationToken token)
    {
        byte[] command = CommandCodec.Encode(new ConsensusCommand.NodeAdd(open.Loop.Status.Self, nodeName));
        while (true)
        {
            try
            {
                await open.Loop.ProposeAsync(command, token);
                return;
            }
            catch (ProposeException) when (open.Loop.Status.Fault == ConsensusFault.None)
            {
                await Task.Delay(FoundingPause, time, token);
            }
        }
    }

    public async Task OpenAsync(ClusterRef cluster, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_door, token);
        OpenStore(cluster);
    }

    public async Task CloseAsync(bool discard)
    {
        using Turn turn = await Turn.TakeAsync(_door);
        await CloseStoreAsync(damage: null);
        if (discard)
        {
            Discard();
        }
    }

    /// <summary>
    /// Opens the store again after its disk failed. Opening reads and verifies the whole store. If the store is corrupt and <paramref name="others"/> is true,
    /// because other nodes have the log, it is moved aside and replaced by an empty one. The group treats the new store as a new member.
    /// </summary>
    public async Task MendAsync(ClusterRef cluster, bool others, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_door, token);
        ConsensusFault fault = Status?.Fault ?? ConsensusFault.None;
        if (fault is ConsensusFault.DiskFailed or ConsensusFault.StoreCorrupt)
        {
            OpenConsensus failed = Open!;
            await CloseStoreAsync(failed.Loop.Status.FaultText);
            _isHanging = failed.Loop.IsStorageHanging;
            if (_isHanging)
            {
                _holding.Replace(new ConsensusHolding(null, "the disk of this node's Raft log hangs; restart kcored when it answers again"));
            }

            _isCorrupt = fault == ConsensusFault.StoreCorrupt;
        }

        // A write that hangs may still complete. Until then the store must not be opened again.
        if (_holding.Current is { Open: null, Damage: not null } && !_isHanging)
        {
            if (_isCorrupt && others)
            {
                TrySetAside();
            }

            // If no other node has the log, keep the corrupt store unchanged. It is the only record of the allocated addresses.
            if (!_isCorrupt)
            {
                OpenStore(cluster);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (!_isDisposed)
        {
            _isDisposed = true;
            await CloseAsync(discard: false);
            _door.Dispose();
        }
    }

    public async Task<JoinRefusal?> AdmitAsync(NodeId node, JoinRequest request, CancellationToken token)
    {
        if (JoinRefusal.ForVersion(request, _catalog?.Current.Current.View.LogLevel ?? 0) is { } tooOld)
        {
            return tooOld;
        }

        if (NameHolder(node, request.Name) is { } taken)
        {
            return new JoinRefusal(RefusalReason.NameTaken, taken);
        }

        var command = new ConsensusCommand.NodeAdd(new MemberId(node.Value, request.Store), request.Name);
        try
        {
            ConsensusResult result = await _proposals!.ProposeAsync(command, _timeout, token);
            return result is ConsensusResult.Refused refused ? JoinRefusal.Other(refused.Text) : null;
        }
        catch (RefusedException e)
        {
            return JoinRefusal.Other(e.Problem.Message);
        }
    }

    public async Task<IPAddress?> AssignMeshAddressAsync(NodeId node, CancellationToken token)
    {
        try
        {
            await _proposals!.ProposeAsync(new ConsensusCommand.JoinMesh(node), _timeout, token);
        }
        catch (RefusedException)
        {
            return null;
        }

        CatalogSnapshot now = await _catalog!.Current.WhenAsync(facts => facts.View.Mesh.ContainsKey(node), _timeout, time, token);
        return now.View.Mesh.TryGetValue(node, out IPAddress? numbered) ? MeshAddresses.In(MeshSetting.Of(now).Range, numbered) : null;
    }

    /// <summary>
    /// Why the node cannot use this name, or null if it can. The catalog answers this, because every refused command adds an entry to the log and the node
    /// retries continuously.
    /// </summary>
    private string? NameHolder(NodeId node, string name)
    {
        if (_catalog?.Current.Current is not { } now || now.View.Admissions.FirstOrDefault(a => a.Name == name && a.Node != node) is not { } holder)
        {
            return null;
        }

        return $"the name '{name}' belongs to node {holder.Node.Short}. "
            + $"If this host replaces that node, run on a member: kctl node remove {name}. "
            + "That changes the cluster key, so this host then needs a new token. Otherwise start it with another --node-name";
    }

    public async Task DissolveAsync(UInt128 target, CancellationToken token)
    {
        try
        {
            if (await _proposals!.ProposeAsync(new ConsensusCommand.Dissolve(target), _timeout, token) is ConsensusResult.Refused refused)
            {
                Log.NotDissolved(logger, target, refused.Text);
            }
        }
        catch (RefusedException e)
        {
            Log.NotDissolved(logger, target, e.Problem.Message);
        }
    }

    /// <summary>
    /// Transfers the leadership before this node stops, so that the other nodes do not have to wait for an election. Gives up after <paramref name="limit"/>.
    /// </summary>
    public async Task HandOverAsync(TimeSpan limit, CancellationToken token)
    {
        if (Open is not { } open || !Leads || open.Loop.Status.Voters.Length < 2)
        {
            return;
        }

        try
        {
            using var late = new TimeLimit(limit, time, token);
            MemberId leader = await open.Loop.HandOverAsync(MemberId.None, limit, late.Token);
            Log.HandedOver(logger, leader);
        }
        catch (Exception e) when (e is ProposeException or OperationCanceledException)
        {
            Log.NotHandedOver(logger, e.Message);
        }
    }

    private void OpenStore(ClusterRef cluster)
    {
        string? told = _holding.Current.Damage;
        _isCorrupt = false;
        try
        {
            var files = new PosixFileLayer(directory);
            StoreIdentity? found = RaftStore.ReadIdentity(files);
            if (found is not null && (found.ClusterId != cluster.Id || found.NodeUid != identity.Id.Value))
            {
                // The store belongs to a former cluster, or this disk was copied from another machine.
                Log.Foreign(logger, directory);
                Discard();
                files = new PosixFileLayer(directory);
                found = null;
            }

            if (found is not null && found.Epoch > cluster.Epoch)
            {
                throw new IOException($"its epoch is {found.Epoch}, but this node's epoch is {cluster.Epoch}: kcored recover was interrupted; run it again");
            }

            if (found is not null && found.Epoch < cluster.Epoch)
            {
                // The votes and terms of this store belong to the log before the recovery. Keep the store, because it may contain entries that the recovered
                // log lacks.
                SetAside("outgrown");
                found = null;
            }

            if (found is null)
            {
                RaftStore.Join(files, NewStore(cluster));
            }

            _holding.Replace(new ConsensusHolding(
                new OpenConsensus(
                    RaftStore.Open(files), cluster, SoftwareOf, (c, t) => _cluster!.PutClusterAsync(c, t), connector, AddressOf, events, time, new Random(random.Next()), logger),
                Damage: null));
        }
        catch (Exception e) when (e is CorruptStoreException or NewerVersionException or IOException or UnauthorizedAccessException)
        {
            // Continue without the log. Existing networks and allocated addresses do not need it.
            string damage = $"the Raft log in {directory} cannot be used: {e.Message}";
            _holding.Replace(new ConsensusHolding(null, damage));
            _isCorrupt = e is CorruptStoreException;
            if (damage != told)
            {
                Log.Damaged(logger, directory, e.Message);
            }
        }
    }

    private async Task CloseStoreAsync(string? damage)
    {
        OpenConsensus? open = Open;
        _holding.Replace(new ConsensusHolding(null, damage));
        await (open?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private StoreIdentity NewStore(ClusterRef cluster)
    {
        var store = new StoreIdentity(identity.Id.Value, NextStore, cluster.Id, cluster.Epoch, identity.MachineId);
        NextStore = Uid.NewRandom();
        return store;
    }

    /// <summary>
    /// What a node last published about its software, even if the node is offline. For this node the current feature level is used, because the published one
    /// may be that of the previous version.
    /// </summary>
    private NodeSoftware? SoftwareOf(NodeId id)
    {
        NodeFact? fact = _catalog?.Current.Current.View.Nodes.GetValueOrDefault(id);
        return id == identity.Id ? new NodeSoftware(FeatureLevel.Current, fact?.Version ?? "")
            : fact is null ? null
            : new NodeSoftware(fact.Level, fact.Version);
    }

    private IPEndPoint? AddressOf(NodeId node) => _cluster?.View.Current.Members.Find(node)?.RaftEndpoint;

    // Delete the files and keep the directory, because it may be a mount point.
    private void Discard()
    {
        if (!Directory.Exists(directory))
        {
            return;
        }

        foreach (string file in Directory.EnumerateFiles(directory))
        {
            File.Delete(file);
        }
    }

    private void TrySetAside()
    {
        try
        {
            SetAside("damaged");
            _isCorrupt = false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.Damaged(logger, directory, e.Message);
        }
    }

    // Keep only the latest copy. It may still show which addresses were allocated.
    private void SetAside(string name)
    {
        string aside = Path.Combine(directory, name);
        if (Directory.Exists(aside))
        {
            Directory.Delete(aside, recursive: true);
        }

        Directory.CreateDirectory(aside);
        foreach (string file in Directory.EnumerateFiles(directory))
        {
            File.Move(file, Path.Combine(aside, Path.GetFileName(file)));
        }

        Log.SetAside(logger, aside);
    }

    private static partial class Log
    {
        [LoggerMessage(1201, LogLevel.Error, "The Raft log in {Directory} cannot be used: {Cause}. Existing networks and addresses keep working")]
        public static partial void Damaged(ILogger logger, string directory, string cause);

        [LoggerMessage(1202, LogLevel.Warning, "This cluster was not dissolved into cluster {Target:x32}: {Cause}")]
        public static partial void NotDissolved(ILogger logger, UInt128 target, string cause);

        [LoggerMessage(1203, LogLevel.Warning, "The Raft log in {Directory} belongs to another node or cluster and is deleted")]
        public static partial void Foreign(ILogger logger, string directory);

        [LoggerMessage(1204, LogLevel.Warning, "The Raft log was moved to {Path}; this node requests a new copy from the cluster")]
        public static partial void SetAside(ILogger logger, string path);

        [LoggerMessage(1205, LogLevel.Information, "Before stopping, the leader's seat went to {Leader}")]
        public static partial void HandedOver(ILogger logger, MemberId leader);

        [LoggerMessage(1206, LogLevel.Warning, "Stopping without transferring the leadership: {Cause}")]
        public static partial void NotHandedOver(ILogger logger, string cause);
    }
}

/// <param name="Damage">Why this node cannot open its copy of the log, or null.</param>
internal sealed record ConsensusHolding(OpenConsensus? Open, string? Damage);
