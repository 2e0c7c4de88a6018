using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>
/// Gets the cluster key while this node lacks it: from the node that has printed its token, or from a member that it does not hear.
/// Such a member may be silent only because the key has changed.
/// </summary>
internal sealed class KeySearch(
    LocalNode self, NodeIdentity identity, ClusterLoop cluster, IClusterConsensus consensus, CatalogHub catalog, OwnKeys keys,
    HeldToken held, KeyCourier courier, MeshSeeds seeds, EventLog events, TimeProvider time, ILogger logger)
    : HostReconciler("the search for the cluster key", time, logger, longestPause: TimeSpan.FromSeconds(5))
{
    private const int AskedAtOnce = 4;

    /// <summary>The pause after a round: of a node that has no quorum or hears nobody, and of all others.</summary>
    private static readonly TimeSpan _urgentPause = TimeSpan.FromSeconds(2), _usualPause = TimeSpan.FromSeconds(30);

    private readonly Random _random = new();
    private TimeSpan? _askedAt;

    private bool HasLeft => identity.Departure != Departure.None;

    private bool HearsOthers => cluster.View.Current.Members.Members.Any(member => member.IsActive && member.Id != self.Id);

    private bool HasArrived => cluster.State.Current.Phase == ClusterPhase.Member && identity.TokenCluster is null && HearsOthers;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        TokenState state = read.Read(held.State, now => now.Token);
        ClusterPhase phase = read.Read(cluster.State, now => now.Phase).Phase;
        if (state.Token is not null)
        {
            await UseAsync(state.Token, state.IsUsed, token);
            read.Within(held.State.Current.IsUsed ? _urgentPause : TimeSpan.Zero);
        }
        else if (phase == ClusterPhase.Member && !HasLeft)
        {
            await AskSilentAsync(read, token);
        }
    }

    /// <summary>A host that is not admitted yet asks again, because it must learn that a change of the key has ended its token.</summary>
    private async Task UseAsync(JoinToken joining, bool isUsed, CancellationToken token)
    {
        if (!isUsed || !HasArrived)
        {
            KeyQuestion question = NewQuestion() with { Secret = joining.Invitation!.Secret, IsCheck = HasLeft };
            using CancellationTokenSource round = CancellationTokenSource.CreateLinkedTokenSource(token);
            var inquiry = new KeyInquiry(joining.Invitation.Issuer, question, Places);
            Task asking = courier.AskAsync([inquiry], answer => Take(joining, answer), round.Token);
            Task replaced = held.State.WhenAsync(now => !ReferenceEquals(now.Token, joining), round.Token);
            await Task.WhenAny(asking, replaced);
            await round.CancelAsync();
            await asking.ConfigureAwait(replaced.IsCompletedSuccessfully ? ConfigureAwaitOptions.SuppressThrowing : default);
        }

        if (HasArrived)
        {
            held.Change(joining, now => now with { Token = null });
        }

        KeyPlaces Places() => new(
            [.. seeds.Current.Current.Gossip, .. InLan(node => node.ClusterId == joining.Cluster), .. Contacts()],
            [.. joining.Endpoints, .. seeds.Current.Current.Seeds]);
    }

    /// <summary>Returns some members of the last run. A node that is locked out or has left may know no others.</summary>
    private IEnumerable<IPEndPoint> Contacts() => identity.RememberedContacts()
        .Select(text => IPEndPoint.TryParse(text, out IPEndPoint? contact) ? contact : null).OfType<IPEndPoint>()
        .Where(contact => !IsInMesh(contact.Address)).OrderBy(_ => _random.Next()).Take(AskedAtOnce);

    private bool IsInMesh(IPAddress address) =>
        MeshAddresses.IsInRangeOf(identity.MeshAddress ?? MeshAddresses.DefaultRange.BaseAddress, address);

    private bool Take(JoinToken joining, KeyAnswer answer)
    {
        if (answer.Verdict == KeyVerdict.NotYet && HasLeft)
        {
            held.Change(joining, now => now with { IsUsed = true });
            return true;
        }

        if (answer.Verdict == KeyVerdict.Granted && ReferenceEquals(held.State.Current.Token, joining))
        {
            bool isStored = keys.TryAdopt(own => KeyAdoption.ByToken(own, answer.Keys));
            held.Change(joining, now => now with { IsUsed = isStored });
            cluster.Wake();
        }
        else if (answer.Verdict != KeyVerdict.NotYet)
        {
            held.Change(joining, now => Refuse(now, answer));
        }

        return answer.Verdict != KeyVerdict.NotYet && keys.Status.Current.Fault is null;
    }

    private TokenState Refuse(TokenState state, KeyAnswer answer)
    {
        // A host with a valid key can still be admitted, so the end of its token counts only if the key has changed.
        if (state.IsUsed && answer.Verdict != KeyVerdict.TokenOutdated)
        {
            return state with { Token = null };
        }

        // A node that still has its own cluster goes on with it.
        if (!state.IsUsed && identity.Cluster is not null)
        {
            (identity.TokenCluster, identity.TokenEndpoints) = (null, []);
        }

        return new TokenState(Token: null) { Refusal = (answer, Time.GetUtcNow()) };
    }

    private async Task AskSilentAsync(Watch read, CancellationToken token)
    {
        CatalogSnapshot now = read.Read(catalog.Current, Subscription.To(FactKind.Admission));
        AdmissionFact[] silent = [.. SilentMembers(now).Take(AskedAtOnce)];
        if (silent is [])
        {
            return;
        }

        TimeSpan pause = consensus.Decides && HearsOthers ? _usualPause : _urgentPause;
        if (_askedAt is null || Now - _askedAt >= pause)
        {
            await courier.AskAsync(silent.Select(node => new KeyInquiry(node.Key!, NewQuestion(), () => PlacesOf(node.Node))), Take, token);
            _askedAt = Now;
        }

        read.Within(_urgentPause);
    }

    private bool Take(KeyAnswer answer)
    {
        if (answer.Verdict == KeyVerdict.Removed && !HasLeft)
        {
            identity.Depart();
            return true;
        }

        // A node with a quorum learns each removal from the Raft log, and then gets the key by a rotation.
        Roster roster = Rosters.Of(catalog.Current.Current, identity.Cluster);
        if (answer.Verdict != KeyVerdict.Granted || (consensus.Decides && roster.IsBehind(answer.Keys[0])))
        {
            return false;
        }

        uint before = keys.Content.Active;
        keys.TryAdopt(own => KeyAdoption.FromMember(own, answer.Keys, roster));
        if (keys.Content.Active != before)
        {
            string text = $"this node encrypts with cluster key {keys.Content.ActiveKey.Name.Text}, from node {answer.Member}";
            events.Add(EventTypes.KeyActivated, text, $"{self.Id}");
        }

        return false;
    }

    private KeyQuestion NewQuestion() => KeyQuestion.Of(self.Id, self.Name, identity.KeyPair.Public);

    private IEnumerable<AdmissionFact> SilentMembers(CatalogSnapshot now) => now.View.Admissions
        .Where(node => node.Key is not null && node.Node != self.Id && now.Gossip.Members.Find(node.Node) is not { IsActive: true })
        .OrderBy(_ => _random.Next());

    /// <summary>The hosts under <c>--join</c> pass the question on if the member has moved.</summary>
    private KeyPlaces PlacesOf(NodeId node)
    {
        CatalogSnapshot now = catalog.Current.Current;
        NodeFact? fact = now.View.Nodes.GetValueOrDefault(node);
        IPEndPoint? last = now.Gossip.Members.Find(node)?.Endpoint ?? (fact is null ? null : new IPEndPoint(fact.Vtep, self.GossipPort));
        IEnumerable<IPEndPoint> direct = last is null || fact?.IsInMesh == true || IsInMesh(last.Address) ? [] : [last];
        return new KeyPlaces(
            [.. direct, .. InLan(announced => announced.NodeUid == node.Value), .. seeds.Current.Current.Gossip],
            [.. MeshMembers.FactOf<MeshEndsFact>(node, now.View)?.Candidates ?? [], .. seeds.Current.Current.Seeds]);
    }

    private IEnumerable<IPEndPoint> InLan(Func<Announcement, bool> isWanted) =>
        cluster.Neighbours.Where(node => node.NodeUid != self.Id.Value && isWanted(node)).OrderBy(_ => _random.Next()).Take(AskedAtOnce)
            .Select(neighbour => new IPEndPoint(neighbour.Sighting.Addresses[0], neighbour.Sighting.Node.GossipPort));
}
