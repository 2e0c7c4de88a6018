using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Net;
using System.Security.Cryptography;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog.Networks;

internal sealed partial class NetworkService
{
    private static readonly Subscription _defaultInputs = Subscription.Nodes.And(FactKind.Claim);

    private bool _toldNoSubnet;

    private bool WantsDefault => options.DefaultNetwork && !self.IsWitness;

    /// <summary>
    /// The network <see cref="DefaultName"/> of this node is created whenever it is missing, not only at the first start. If the operator does not want the
    /// network, it is deleted as soon as no NIC uses it.
    /// </summary>
    protected override IEnumerable<string> Plan(Watch read)
    {
        // Only a network that is no longer wanted waits for its guests.
        CatalogSnapshot now = read.Read(catalog.Current, _defaultInputs);
        if (!WantsDefault && OwnDefault(now) is not null)
        {
            now = read.Read(catalog.Current);
        }

        // Before the first update of the catalog the snapshot is empty and does not contain this node.
        bool isMember = read.Read(cluster.State).Phase == ClusterPhase.Member && now.Gossip.Members.Find(self.Id) is not null;
        return isMember && IsDefaultDue(OwnDefault(now), now) ? [DefaultName] : [];
    }

    protected override async Task<StepFailure?> DoAsync(string step, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogSnapshot now = catalog.Current.Current;
        Network? present = OwnDefault(now);
        if (!IsDefaultDue(present, now))
        {
            return null;
        }

        if (present is null)
        {
            return await MakeDefaultAsync(now, token);
        }

        await ClaimAsync(DefaultName, self.Id, present.Uid, null, present.Created, now.View, token);
        return null;
    }

    /// <summary>
    /// The candidates for the gateway, in order of preference. The first one whose subnet conflicts with nothing on this host or in the cluster is used.
    /// Therefore most nodes have the same subnet, and an overlay that overlaps it is refused on every node. The last ones are for hosts whose VPN has routes for all
    /// private addresses. They are from the range for benchmarks (RFC 2544).
    /// </summary>
    internal static IEnumerable<IPAddress> DefaultGateways() =>
        Enumerable.Range(0, 256).Select(i => new IPAddress([10, 222, (byte)i, 1]))
            .Concat(Enumerable.Range(0, 256).Select(i => new IPAddress([172, 29, (byte)i, 1])))
            .Concat(Enumerable.Range(0, 64).Select(i => new IPAddress([198, 18, (byte)i, 1])));

    private Network? OwnDefault(CatalogSnapshot now) => now.View.LocalNetworks.FirstOrDefault(n => n.Home == self.Id && n.Name == DefaultName);

    private bool IsDefaultDue(Network? present, CatalogSnapshot now) =>
        WantsDefault ? present is null : present is not null && UsersOf(present, place: null, now).IsEmpty;

    private async Task<StepFailure?> MakeDefaultAsync(CatalogSnapshot now, CancellationToken token)
    {
        ImmutableArray<IPNetwork> taken = [.. HostSubnets.Read().Select(s => s.Subnet), .. HostSubnets.Routes()];
        NetworkSpec? spec = DefaultGateways()
            .Select(g => new NetworkSpec { Type = NetworkType.Nat, Gateway = g, PrefixLength = 24, OutboundNat = true })
            .FirstOrDefault(s => !taken.Any(t => HostSubnets.Overlap(t, s.Subnet)) && IsFree(s, now));
        if (spec is not null)
        {
            // Always use the same uid, so that existing NICs still belong to the network if it has to be created again.
            await ClaimAsync(DefaultName, self.Id, DefaultUid(), spec, null, now.View, token);
            return null;
        }

        const string Cause = "every possible subnet overlaps another subnet of this host or of the cluster";
        if (!_toldNoSubnet)
        {
            _toldNoSubnet = true;
            events.Add(EventTypes.NetworkFailed, $"network 'default' was not created: {Cause}", self.Id.ToString(), DefaultName);
        }

        return new StepFailure(Cause);
    }

    private bool IsFree(NetworkSpec spec, CatalogSnapshot now)
    {
        try
        {
            LocalNetworkChecks.Check(DefaultName, spec, self.Id, now);
            return true;
        }
        catch (RefusedException)
        {
            return false;
        }
    }

    private NetworkUid DefaultUid()
    {
        Span<byte> input = stackalloc byte[16 + DefaultName.Length];
        BinaryPrimitives.WriteUInt128BigEndian(input, self.Id.Value);
        System.Text.Encoding.ASCII.GetBytes(DefaultName, input[16..]);
        return new NetworkUid(BinaryPrimitives.ReadUInt128BigEndian(SHA256.HashData(input)));
    }
}
