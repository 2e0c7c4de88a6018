using System.Net;
using System.Security.Cryptography;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster;

/// <summary>
/// The permanent identity of this node: 128 random bits created at its first start. The machine id is not used, because cloned disk images share it.
/// It is stored too, in order to detect cloned disks.
/// </summary>
internal sealed partial class NodeIdentity
{
    private const string UidKey = "node.uid";
    private const string BootKey = "node.boot";
    private const string MachineKey = "node.machine";
    private const string ClusterKey = "cluster.id";
    private const string EpochKey = "cluster.epoch";
    private const string NameKey = "node.name";
    private const string EverKey = "cluster.ever";
    private const string TokenKey = "cluster.token";
    private const string DutyKey = "node.duty";
    private const string DepartureKey = "node.departure";
    private const string ResetKey = "node.reset";
    private const string MeshKey = "mesh.address";
    private const string EndpointsKey = "mesh.token";
    private const string PairKey = "node.key";
    private const string DiscardedKey = "node.discarded";
    private const string MachineIdFile = "/etc/machine-id";

    private readonly MetaStore _meta;
    private readonly Lock _storing = new();
    private int _departure;

    // Boxed, so that other threads read either value completely.
    private volatile object? _cluster;
    private volatile object? _tokenCluster;

    private NodeIdentity(MetaStore meta, NodeId id, uint boot, ulong nonce, string machine, string seed)
    {
        _meta = meta;
        Id = id;
        BootEpoch = boot;
        BootNonce = nonce;
        MachineId = machine;
        KeyPair = new NodeKeyPair(Convert.FromHexString(seed));
        Duties = new(new NodeDuty((Duty)(meta.Number(DutyKey) ?? 0)));
        _tokenCluster = meta.Id(TokenKey);
        Mesh = new(StoredMesh.Parse(meta.Text(MeshKey), meta.Text(EndpointsKey)));
        _departure = (int)(meta.Number(DepartureKey) ?? 0);
        _cluster = meta.Id(ClusterKey) is { } cluster ? new ClusterRef(cluster, (uint)(meta.Number(EpochKey) ?? 1)) : null;
    }

    public NodeId Id { get; }

    /// <summary>Counts the starts. It is stored before the first datagram is sent.</summary>
    public uint BootEpoch { get; private set; }

    /// <summary>
    /// Identifies this start: the number of the start followed by 32 random bits. If a copy of the node runs, it usually started later and has the
    /// larger value.
    /// </summary>
    public ulong BootNonce { get; }

    public string MachineId { get; }

    public NodeKeyPair KeyPair { get; }

    /// <summary>Whether this node has deleted the cluster keys after its <see cref="Departure"/>.</summary>
    public bool HasDiscardedKeys => _meta.Number(DiscardedKey) is > 0;

    /// <summary>Stored before the change becomes visible, so that a drained node is still drained after a restart.</summary>
    public Duty Duty
    {
        get => Duties.Current.Duty;
        set
        {
            _meta.Set((DutyKey, (ulong)value));
            Duties.Replace(new NodeDuty(value));
        }
    }

    /// <summary>Publishes <see cref="Duty"/>, for code that must react to changes immediately.</summary>
    public Published<NodeDuty> Duties { get; }

    /// <summary>Set when the node is no longer in its cluster, until it is reset.</summary>
    public Departure Departure => (Departure)Volatile.Read(ref _departure);

    /// <summary>False if the node is drained or no longer in its cluster. It then accepts no new VMs and NICs.</summary>
    public bool TakesGuests => this is { Duty: Duty.Serving, Departure: Departure.None };

    /// <summary>The cluster of the last run. Null if there is none.</summary>
    public ClusterRef? Cluster => (ClusterRef?)_cluster;

    /// <summary>The cluster that a token has named, until this node has joined it. The node joins no other.</summary>
    public UInt128? TokenCluster
    {
        get => (UInt128?)_tokenCluster;
        set
        {
            if (value != TokenCluster)
            {
                _meta.Set((TokenKey, value));
                _tokenCluster = value;
                using Lock.Scope one = _storing.EnterScope();
                Mesh.Replace(Mesh.Current);
            }
        }
    }

    /// <summary>Publishes <see cref="MeshAddress"/> and <see cref="TokenEndpoints"/>. A new token wakes its readers too.</summary>
    public Published<StoredMesh> Mesh { get; }

    /// <summary>The address in the mesh that this member advertises. Null if it advertises that of its host.</summary>
    public IPAddress? MeshAddress
    {
        get => Mesh.Current.Address;
        set => Store(mesh => mesh with { Address = value });
    }

    /// <summary>The endpoints of members that the last token has named.</summary>
    public ValueList<IPEndPoint> TokenEndpoints
    {
        get => Mesh.Current.TokenEndpoints;
        set => Store(mesh => mesh with { TokenEndpoints = value });
    }

    /// <summary>A node that was a member founds no cluster automatically, except after <see cref="LeaveCluster"/>.</summary>
    public bool WasEverMember => _meta.Number(EverKey) is > 0;

    /// <summary>The name under which this identity first was a member. A copied disk contains it too. Null before that.</summary>
    public string? FirstName => _meta.Text(NameKey);

    /// <summary>Loads or creates the identity and counts this start.</summary>
    public static NodeIdentity Load(MetaStore meta, ILogger logger) => Load(meta, ReadMachineId(), logger);

    /// <param name="meta">The node's stored values.</param>
    /// <param name="machine">The machine id. Empty if the machine has none.</param>
    /// <param name="logger">The log.</param>
    internal static NodeIdentity Load(MetaStore meta, string machine, ILogger logger)
    {
        UInt128? uid = meta.Id(UidKey);
        string? recorded = meta.Text(MachineKey);
        bool cloned = uid is not null && recorded is { Length: > 0 } && machine.Length > 0 && recorded != machine;
        if (cloned)
        {
            Log.DiskCloned(logger, new NodeId(uid!.Value).Short);
            uid = null;
        }

        Span<byte> bytes = stackalloc byte[24];
        RandomNumberGenerator.Fill(bytes);
        NodeId id = uid is { } known ? new NodeId(known) : NodeId.FromBytes(bytes);
        uint boot = cloned ? 1 : (uint)(meta.Number(BootKey) ?? 0) + 1;
        string seed = (uid is null ? null : meta.Text(PairKey)) ?? RandomNumberGenerator.GetHexString(2 * NodeKeyPair.SeedSize);
        if (cloned)
        {
            // Use one transaction. If only a part were stored, the node would no longer know that it is a copy.
            meta.StartAfresh((UidKey, id.Value), (BootKey, (ulong)boot), (MachineKey, machine), (PairKey, seed));
        }
        else
        {
            meta.Set((UidKey, id.Value), (BootKey, (ulong)boot), (MachineKey, machine), (PairKey, seed));
        }

        return new NodeIdentity(meta, id, boot, ((ulong)boot << 32) | BitConverter.ToUInt32(bytes[16..]), machine, seed);
    }

    /// <param name="meshAddress">Null if the cluster does not use the mesh.</param>
    public void JoinCluster(ClusterRef cluster, IPAddress? meshAddress = null)
    {
        MeshAddress = meshAddress;
        _meta.Set((ClusterKey, cluster.Id), (EpochKey, (ulong)cluster.Epoch), (EverKey, 1UL));
        _cluster = cluster;
    }

    /// <summary>Returns the node and its cluster while no daemon runs. Null if the node has no cluster or is no longer in it.</summary>
    public static (UInt128 Node, ClusterRef Cluster)? RecordedMember(MetaStore meta) =>
        meta.Id(UidKey) is { } uid && meta.Id(ClusterKey) is { } cluster && meta.Number(DepartureKey) is null or 0
            ? (uid, new ClusterRef(cluster, (uint)(meta.Number(EpochKey) ?? 1)))
            : null;

    /// <summary>Changes the epoch of the node's cluster. Call this only while no daemon runs.</summary>
    public static void RaiseClusterEpoch(MetaStore meta, uint epoch) => meta.Set((EpochKey, (ulong)epoch));

    /// <summary>
    /// Makes the next start a new node, because another daemon keeps this identity. The stored cluster and NICs belong to that daemon, so they are
    /// deleted. The members' addresses are kept, and the new node founds no cluster.
    /// </summary>
    public void Replace()
    {
        List<string> contacts = RememberedContacts();
        _meta.StartAfresh((UidKey, Uid.NewRandom()), (BootKey, 0UL), (MachineKey, MachineId), (EverKey, 1UL));
        _cluster = null;
        RememberContacts(contacts);
    }

    /// <summary>Records that this node is no longer in its cluster.</summary>
    public void Depart()
    {
        Departure departure = Duty == Duty.Leaving ? Departure.Left : Departure.Removed;
        _meta.Set((DepartureKey, (ulong)departure));
        Volatile.Write(ref _departure, (int)departure);
    }

    public void NoteDiscardedKeys() => _meta.Set((DiscardedKey, 1UL));

    /// <summary>Requests a reset at the next start, which <see cref="WipeIfAsked"/> performs.</summary>
    public void AskForReset(ResetScope scope) => _meta.Set((ResetKey, (ulong)scope));

    /// <summary>
    /// Performs a requested reset. Call this before the identity is loaded. The request is deleted last and together with the other values, so that
    /// an interrupted reset is repeated.
    /// </summary>
    /// <param name="meta">The node's stored values.</param>
    /// <param name="deleteFiles">Deletes the data outside the database. The argument tells whether to delete the cluster key too.</param>
    public static void WipeIfAsked(MetaStore meta, Action<bool> deleteFiles)
    {
        switch ((ResetScope?)meta.Number(ResetKey))
        {
            case null:
                break;
            case ResetScope.JoinAnew:
                List<string> contacts = meta.Contacts();
                deleteFiles(false);
                meta.StartAfresh(
                    (EverKey, 1UL), (TokenKey, meta.Id(TokenKey)), (EndpointsKey, meta.Text(EndpointsKey)),
                    (HeldToken.MetaKey, meta.Text(HeldToken.MetaKey)));
                meta.SetContacts(contacts);
                break;
            case var scope:
                deleteFiles(scope == ResetScope.WithKey);
                meta.StartAfresh();
                break;
        }
    }

    /// <summary>Stores the name under which the node first was a member.</summary>
    public void RememberName(string name)
    {
        if (FirstName is null)
        {
            _meta.Set((NameKey, name));
        }
    }

    /// <summary>Called when the cluster has dissolved. Without a token, the node may then found another one.</summary>
    public void LeaveCluster()
    {
        _meta.Set((ClusterKey, null), (EpochKey, null), (EverKey, TokenCluster is null ? 0UL : 1UL));
        _cluster = null;
        MeshAddress = null;
    }

    public void RaiseBootEpoch(uint epoch)
    {
        BootEpoch = epoch;
        _meta.Set((BootKey, (ulong)epoch));
    }

    /// <summary>Stores addresses (<c>IP:PORT</c>) that the next start contacts first.</summary>
    public void RememberContacts(IReadOnlyCollection<string> addresses) => _meta.SetContacts(addresses);

    public List<string> RememberedContacts() => _meta.Contacts();

    private void Store(Func<StoredMesh, StoredMesh> change)
    {
        using Lock.Scope one = _storing.EnterScope();
        StoredMesh next = change(Mesh.Current);
        if (next != Mesh.Current)
        {
            _meta.Set((MeshKey, next.Address?.ToString()),
                (EndpointsKey, next.TokenEndpoints is [] ? null : string.Join(',', next.TokenEndpoints)));
            Mesh.Replace(next);
        }
    }

    private static string ReadMachineId()
    {
        try
        {
            string text = File.ReadAllText(MachineIdFile).Trim();
            return text.Length <= 64 ? text : text[..64];
        }
        catch (IOException)
        {
            return "";
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1106, LogLevel.Warning, "This disk was cloned from another machine (node {Node}): starting as a fresh node")]
        public static partial void DiskCloned(ILogger logger, string node);
    }
}
