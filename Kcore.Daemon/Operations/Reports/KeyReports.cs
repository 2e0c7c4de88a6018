using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Operations.Keys;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Reports the cluster keys for <c>kctl cluster keys</c>, starts the rotation of the key, and takes a token.</summary>
internal sealed class KeyReports(
    KeyRequests requests, OwnKeys keys, PeerKeys peers, ClusterLoop cluster, RingFingerprints fingerprints, CatalogHub catalog,
    LocalNode self, HeldToken held, TimeProvider time)
{
    private static readonly TimeSpan _answerTimeout = TimeSpan.FromSeconds(4);

    public ClusterKeys Rotate(RotateKeyRequest request)
    {
        TimeSpan overlap = request.RetireAfterSeconds is { } seconds ? TimeSpan.FromSeconds(seconds) : RingKey.DefaultOverlap;
        if (overlap < RingKey.MinOverlap || overlap > RingKey.MaxOverlap)
        {
            throw Errors.Invalid(
                $"retireAfterSeconds is {request.RetireAfterSeconds}, not {RingKey.MinOverlap.TotalSeconds} to {RingKey.MaxOverlap.TotalSeconds}");
        }

        KeyRefusal? refusal = requests.Rotate(overlap);
        return refusal is null
            ? Report()
            : throw Errors.Precondition($"the key is not rotated: {refusal.Text}", Remedy.Run("kctl cluster keys"), refusal.Details);
    }

    /// <summary>Waits a moment for the answer to an invitation. Without one, the node keeps asking.</summary>
    public async Task<ChangeReceipt> JoinAsync(JoinClusterRequest request, CancellationToken token)
    {
        if (!JoinToken.TryParse(request.Token ?? "", out JoinToken? joining))
        {
            throw Errors.Invalid(
                "this is no join token, or not all of it",
                Remedy.Run("kctl cluster join --help"),
                "kctl cluster token prints one on a member of the cluster",
                $"it is one line that begins with {JoinTokenFormat.Prefix}");
        }

        // The rest of the reset may delete the key, although the user was told that the node joins.
        if (cluster.IsResetting)
        {
            throw new RefusedException(
                Problem.Undelivered($"node {self.Name} is being reset", Remedy.ShowStatus, "repeat the command in a few seconds"));
        }

        (bool wasThere, uint key) = (cluster.State.Current.Cluster?.Id == joining.Cluster, keys.Content.Active);
        if (requests.Join(joining) is { } refusal)
        {
            throw Errors.Precondition(
                $"this node does not take the key of another cluster: {refusal.Text}",
                refusal.IsAtHome ? Forgetting() : Remedy.Run("kctl cluster keys"),
                refusal.IsAtHome ? [.. refusal.Details, "a node that has forgotten its cluster can join another one"] : refusal.Details);
        }

        TokenState state = await held.State.WhenAsync(now => now.Token is null || now.IsUsed, _answerTimeout, time, token);
        if (TokenRefusals.Of(state) is { } refused)
        {
            string message = $"node {refused.Member} refuses this host: {refused.Text}";
            var problem = new Problem(ErrorCode.FailedPrecondition, message, [], Remedy.Run("kctl cluster join --help"));
            throw new RefusedException(problem with { Reason = refused.Reason });
        }

        bool isWaiting = state is { Token: not null, IsUsed: false };
        bool isSame = wasThere && keys.Content.Active == key && !isWaiting;
        return new ChangeReceipt(isSame ? "unchanged" : "joining", "Cluster", joining.Cluster.ToString("x32"), self.Name)
        {
            Warnings = isWaiting ? [TokenRefusals.NoAnswer] : null,
        };
    }

    /// <summary>Returns the next command that is needed to make this node forget its cluster.</summary>
    private Remedy Forgetting()
    {
        CatalogView view = catalog.Current.Current.View;
        return view.Admissions.Any(a => a.Node != self.Id) ? Remedy.Run("kctl node leave")
            : view.Networks.Keys.FirstOrDefault() is { } network ? Remedy.Run($"kctl delete network {network}")
            : Remedy.Run("kctl node reset --forget-key");
    }

    /// <summary>Nodes discovered on the LAN. Their announcements are not authenticated.</summary>
    public ImmutableArray<LanNeighbour> Neighbours()
    {
        UInt128? own = cluster.State.Current.Cluster is { } here ? here.Id : null;
        return
        [
            .. cluster.Neighbours.Current.Where(n => n.Sighting.Node.NodeUid != self.Id.Value).Select(n => new LanNeighbour(
                new NodeId(n.Sighting.Node.NodeUid).ToString(),
                [.. n.Sighting.Addresses.Select(a => a.ToString())],
                n.Sighting.Node.GossipPort,
                n.Sighting.Node.KeyFingerprint,
                n.Sighting.Node.Fingerprints.Any(fingerprints.Contains),
                n.Sighting.Node.ClusterId?.ToString("x32", CultureInfo.InvariantCulture),
                n.Sighting.Node.ClusterId is { } theirs && theirs == own,
                n.Heard)),
        ];
    }

    public ClusterKeys Report()
    {
        CatalogSnapshot now = catalog.Current.Current;
        KeyStatus status = keys.Status.Current;
        ImmutableDictionary<NodeId, KeyHolding> stated = peers.Stated;
        ImmutableArray<Member> members = [.. now.Gossip.Members.Members.Where(m => m.Status != MemberStatus.Left)];
        ImmutableArray<(Member Member, KeyHolding Holding)> live =
            [.. members.Where(m => m.IsActive && stated.ContainsKey(m.Id)).Select(m => (m, stated[m.Id]))];
        ImmutableArray<KeyName> names = [.. stated.Values.SelectMany(h => h.Held).Concat(status.Content.Holding.Held).Distinct().Order()];
        return new ClusterKeys
        {
            Keys =
            [
                .. names.Select(name => Line(
                    name,
                    status.Content,
                    live.Count(l => l.Holding.Holds(name.Id)),
                    live.Count(l => l.Holding.Active.Id == name.Id))),
            ],
            Members =
            [
                .. members.OrderBy(m => m.Name, StringComparer.Ordinal).Select(m => stated.TryGetValue(m.Id, out KeyHolding? holding)
                    ? new KeyHolder(m.Name, m.Id.ToString(), StatusOf(m), [.. holding.Held.Select(k => k.Text)], holding.Active.Text)
                    : new KeyHolder(m.Name, m.Id.ToString(), StatusOf(m), [], null)),
            ],
            Notes = [.. Notes(status, members, stated, [.. now.View.Admissions.Where(a => a.Key is not null).Select(a => a.Node)])],
        };
    }

    private static ClusterKey Line(KeyName name, RingContent content, int heldBy, int activeOn)
    {
        RingKey active = content.ActiveKey;
        if (content.Keys.FirstOrDefault(k => k.Secret.KeyId == name.Id) is not { } key)
        {
            return new ClusterKey(name.Text, name.Generation, "elsewhere", null, null, null, heldBy, activeOn);
        }

        bool retiring = name < active.Name;
        return new ClusterKey(
            name.Text,
            name.Generation,
            name.Id == content.Active ? "active" : retiring ? "retiring" : "staged",
            Fingerprint(key),
            key.ActiveSince,
            retiring ? active.ActiveSince + active.Overlap : null,
            heldBy,
            activeOn);
    }

    private static string? Fingerprint(RingKey key)
    {
        try
        {
            return key.Secret.Fingerprint();
        }
        catch (ObjectDisposedException)
        {
            // The key was retired and erased in the meantime.
            return null;
        }
    }

    private static IEnumerable<string> Notes(
        KeyStatus status, ImmutableArray<Member> members, ImmutableDictionary<NodeId, KeyHolding> stated, NodeId[] recorded)
    {
        if (status.Fault is { } fault)
        {
            yield return $"this node cannot store its keys: {fault}";
        }

        KeyName newest = status.Content.Holding.Newest;
        foreach (Member member in members)
        {
            bool holds = stated.TryGetValue(member.Id, out KeyHolding? holding) && holding.Holds(newest.Id);
            if (member.IsActive && !holds)
            {
                yield return $"waiting for node {member.Name} to take key {newest.Text}";
            }
            else if (member.IsActive && status.Content.Keys.Length > 1 && holding!.Active.Id != newest.Id)
            {
                yield return $"waiting for node {member.Name} to seal with key {newest.Text}";
            }
            else if (!member.IsActive && !holds)
            {
                string outlook = recorded.Contains(member.Id)
                    ? "it gets the key when it returns"
                    : "back after the others have retired, it needs kctl cluster join TOKEN";
                yield return $"node {member.Name} is dead and does not hold key {newest.Text}: {outlook}";
            }
        }
    }

    private static string StatusOf(Member member) => member.Status.ToString().ToLowerInvariant();
}
