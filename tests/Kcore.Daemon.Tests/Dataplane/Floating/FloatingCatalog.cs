using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Floating;

/// <summary>The facts of a network with the guests lb-1 on A, lb-2 on B and lb-3 on A, which may use other addresses, and web on C, which may not.</summary>
internal sealed class FloatingCatalog
{
    public const string Vip = "10.88.0.200";

    private readonly Dictionary<(NodeId, string), CatalogEntry> _entries = [];

    public FloatingCatalog()
    {
        foreach (NodeId node in (NodeId[])[A, B, C])
        {
            SetLevel(node, FeatureLevel.Current);
            Put(node, new ParticipationFact(Network, ObjectState.Ready, null));
            Put(NodeId.Raft, new MeshFact(node, new IPAddress([100, 127, 192, (byte)node.Value])));
        }

        SetSpec(Spec);
        Put(A, Guest(1));
        Put(B, Guest(2));
        Put(A, Guest(3));
        Put(C, Guest(4) with { Name = "web", AllowSpoofing = false });
    }

    public static NetworkUid Network => new(1);

    public static NetworkSpec Spec => Overlay() with { Excluded = ExcludeText.Parse([Vip], Overlay().Subnet, Overlay().Gateway) };

    public CatalogSnapshot Now => Snapshot(_entries.Values, Member(A), Member(B), Member(C));

    /// <summary>The address of a guest ends with its number plus 10.</summary>
    public static NicFact Guest(byte number) => NicFact(number, 1, $"lb-{number}", number, $"10.88.0.{10 + number}") with { AllowSpoofing = true };

    public static FloatingFact ClaimOf(byte guest, ulong counter = 1, string address = Vip, int slot = 0) =>
        new(slot, Network, IPAddress.Parse(address), new AttachmentId(guest), counter);

    public static PortRules Ports(params string[] rules) => PublishText.Parse([.. rules], [], []);

    public void SetSpec(NetworkSpec spec)
    {
        ClaimFact overlay = Created(A, "prod", 1, uid: 1, spec);
        Withdraw(A, overlay);
        Put(A, spec.Type == NetworkType.Vxlan ? overlay : overlay with { Home = A });
    }

    public void SetLevel(NodeId node, int level) =>
        Put(node, new NodeFact(Member(node).Name, Member(node).Endpoint.Address, false, "0.1.0", 1500, "eth0", false) { Level = level });

    public void Put(NodeId origin, object fact) => Write(origin, FactCodec.Publish(fact));

    public void Withdraw(NodeId origin, object fact) => Write(origin, FactCodec.Withdraw(fact));

    public void Write(NodeId origin, LocalWrite write)
    {
        _entries.Remove((origin, write.Key));
        if (!write.Tombstone)
        {
            _entries[(origin, write.Key)] = Entry(origin, write.Key, (FactKind)write.Kind, write.Value);
        }
    }

    /// <summary>Returns the guest that has an address and its node, such as <c>lb-1 on node-a</c>. Null if there is none.</summary>
    public string? HolderOf(string address = Vip) =>
        Now.View.FloatingOf(Network).Where(f => f.Address.ToString() == address).Select(f => $"{f.Holder} on {Now.NameOf(f.Node)}").SingleOrDefault();
}
