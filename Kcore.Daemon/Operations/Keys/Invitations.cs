using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>Creates, lists and revokes the tokens with which hosts join, and counts the uses of those that this node has printed.</summary>
internal sealed class Invitations(
    LocalNode self, NodeIdentity identity, ClusterLoop cluster, CatalogHub catalog, OwnKeys keys, JoinRoutes routes, CheckedClock clock,
    EventLog events, TimeProvider time) : IDisposable
{
    private const int UsesLimit = 1000;

    private static readonly TimeSpan _usualLife = TimeSpan.FromHours(24), _longestLife = TimeSpan.FromDays(30);

    /// <summary>How long an expired token is still listed, and refused with its cause.</summary>
    private static readonly TimeSpan _kept = TimeSpan.FromDays(7);

    private static readonly TimeSpan _keyTimeout = TimeSpan.FromSeconds(10);

    private readonly SemaphoreSlim _turn = new(1, 1);

    private CatalogSnapshot Now => catalog.Current.Current;

    /// <param name="seconds">Null for a day.</param>
    /// <param name="uses">Null for any number of hosts.</param>
    public async Task<JoinTokenReply> CreateAsync(long? seconds, long? uses, CancellationToken token)
    {
        Remedy help = Remedy.Run("kctl cluster token --help");
        if (seconds < 1 || seconds > _longestLife.TotalSeconds)
        {
            throw Errors.Invalid($"a token can last from 1 s to {_longestLife.TotalDays} days, not {seconds} s", help);
        }

        if (uses is < 1 or > UsesLimit)
        {
            throw Errors.Invalid($"a token can have 1 to {UsesLimit} uses, not {uses}", help);
        }

        ClusterRef own = cluster.State.Current.Cluster ?? throw Errors.Precondition("this node is in no cluster yet", Remedy.ShowStatus);

        // The key that follows a removal would end the token a moment later.
        Roster roster = Rosters.Of(Now, own);
        await keys.Status.WhenAsync(now => roster.Mark is null || !roster.IsExposed(now.Content.NewestKey), _keyTimeout, time, token);

        UInt128 secret = Uid.NewRandom();
        DateTimeOffset created = clock.GetUtcNow(), end = created + (seconds is null ? _usualLife : TimeSpan.FromSeconds(seconds.Value));
        var invitation = new Invitation(
            Invitation.HashOf(secret), $"{self.Id}", created, end, (int?)uses, keys.Content.NewestKey.Name.Id, roster.Removed.Length);
        await DeleteOldAsync(created);
        await SetAsync(invitation.Setting, invitation.Text());
        string hosts = uses switch { null => "any number of hosts", 1 => "one host", _ => $"{uses} hosts" };
        events.Add(EventTypes.InvitationCreated, $"invitation {invitation.Id} lets {hosts} join until {end:u}", $"{self.Id}");

        var ticket = new InvitationTicket(identity.KeyPair.Public, secret);
        string text = new JoinToken(Key: null, own.Id) { Invitation = ticket, Endpoints = routes.Endpoints() }.Print();
        return new JoinTokenReply(text) { Id = invitation.Id, ExpiresAt = end };
    }

    public ImmutableArray<InvitationInfo> List() =>
    [
        .. from invitation in Invitation.All(Now.View)
           select new InvitationInfo(
               invitation.Id, StateOf(invitation), IssuerOf(invitation), invitation.CreatedAt, invitation.ExpiresAt,
               [.. invitation.Uses.Values.Order(StringComparer.Ordinal)])
           {
               UsesMax = invitation.UsesMax,
           },
    ];

    public async Task<ChangeReceipt> RevokeAsync(string name, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        Invitation invitation = Find(name);
        if (invitation.IsRevoked)
        {
            return new ChangeReceipt("unchanged", "Invitation", invitation.Id, self.Name);
        }

        await SetAsync(invitation.RevocationSetting, "true");
        events.Add(EventTypes.InvitationRevoked, $"invitation {invitation.Id} was revoked", $"{self.Id}");
        List<string> warnings = [];
        if (IssuerIdOf(invitation) is { } issuer && issuer != self.Id && Now.MemberOf(issuer) is { Status: not MemberStatus.Alive })
        {
            warnings.Add($"node {IssuerOf(invitation)} does not answer, and accepts the token until it is connected again");
        }

        if (!invitation.Uses.IsEmpty)
        {
            string hosts = string.Join(", ", invitation.Uses.Values.Order(StringComparer.Ordinal));
            warnings.Add($"these hosts have got the cluster key with it, and keep it: {hosts}");
        }

        return new ChangeReceipt("revoked", "Invitation", invitation.Id, self.Name) { Warnings = warnings is [] ? null : [.. warnings] };
    }

    /// <summary>Answers a question with a token. A use is stored before the keys leave this node.</summary>
    public async Task<KeyAnswer> UseAsync(KeyQuestion question, UInt128 secret, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        (CatalogSnapshot now, RingContent own, string hash) = (Now, keys.Content, Invitation.HashOf(secret));
        Roster roster = Rosters.Of(now, identity.Cluster);
        Invitation? invitation = Invitation.All(now.View).FirstOrDefault(one => one.Hash == hash && one.Issuer == $"{self.Id}");
        KeyVerdict verdict = invitation?.Judge(question.Key, own, roster.Removed.Length, clock.GetUtcNow()) ?? KeyVerdict.TokenUnknown;
        KeyAnswer answer = roster.Answer(question.IsCheck && verdict == KeyVerdict.Granted ? KeyVerdict.NotYet : verdict, self.Name, own);
        if (answer.Verdict == KeyVerdict.Granted && !invitation!.Uses.ContainsKey(invitation.SettingOfUse(question.Key)))
        {
            string host = question.Name is "" ? question.Node.Short : question.Name;
            await SetAsync(invitation.SettingOfUse(question.Key), host);
            events.Add(EventTypes.InvitationUsed, $"host {host} has got the cluster key with invitation {invitation.Id}", $"{self.Id}");
        }

        return answer;
    }

    public void Dispose() => _turn.Dispose();

    private static NodeId? IssuerIdOf(Invitation invitation) => NodeId.TryParse(invitation.Issuer, out NodeId node) ? node : null;

    private string IssuerOf(Invitation invitation) =>
        IssuerIdOf(invitation) is { } node ? Now.View.Removals.GetValueOrDefault(node)?.Name ?? Now.NameOf(node) : invitation.Issuer;

    private Invitation Find(string name)
    {
        string id = name.Trim();
        return Invitation.All(Now.View).FirstOrDefault(one => one.Id.Equals(id, StringComparison.OrdinalIgnoreCase))
            ?? throw Errors.NotFound($"invitation '{id}' is not known", Remedy.ListInvitations);
    }

    private string StateOf(Invitation invitation) =>
        invitation.Judge(host: null, keys.Content, Now.View.Removals.Count, clock.GetUtcNow()) switch
        {
            KeyVerdict.TokenRevoked => "revoked",
            KeyVerdict.TokenUsedUp => "used",
            KeyVerdict.TokenExpired => "expired",
            KeyVerdict.TokenOutdated => "outdated",
            _ => InvitationInfo.Open,
        };

    /// <summary>The record goes first, because it would be valid again without its uses or its revocation if a clock is wrong.</summary>
    private async Task DeleteOldAsync(DateTimeOffset now)
    {
        foreach (Invitation old in Invitation.All(Now.View).Where(invitation => invitation.ExpiresAt + _kept < now))
        {
            foreach (string setting in (string[])[old.Setting, .. old.Uses.Keys, .. old.IsRevoked ? [old.RevocationSetting] : (string[])[]])
            {
                await SetAsync(setting, "");
            }
        }
    }

    /// <summary>A client that disconnects does not cancel this, because the following change must see the result.</summary>
    private Task SetAsync(string setting, string value) =>
        ClusterSetting.SetAsync(self, cluster, catalog, setting, value, CancellationToken.None);
}
