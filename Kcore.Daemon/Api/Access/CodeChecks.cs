using System.Globalization;
using System.Net;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api.Access;

/// <summary>
/// Verifies the codes of second factors. Each node uses its own clock, so that one wrong clock does not block all nodes. The live node
/// with the lowest id counts the attempts and uses up the codes of the whole cluster, because a replay can be faster than gossip.
/// </summary>
internal sealed class CodeChecks(
    LocalNode self, CatalogHub catalog, AccountStore store, NodeProxy proxy, FailedLogins failures, CheckedClock time) : INodeEndpoints
{
    private const string Root = "/v1/code-attempts";
    private const int AttemptBytes = 1024, StepsKept = 32;

    private static readonly TimeSpan PeerTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Used only in a turn of the store.</summary>
    private readonly LoginLimiter _limiter = new();

    private readonly long _start = time.GetTimestamp();

    public void Map(IEndpointRouteBuilder routes) => NodeRoutes.Map(routes.MapPost, Root, "", AttemptBytes, async (context, id) =>
    {
        CodeAttempt attempt = await ApiMessage.Body(context, AccountJson.Default.CodeAttempt);
        bool isAccepted = await DecideAsync(id.ToString("x32", CultureInfo.InvariantCulture), attempt, context.RequestAborted);
        await ApiMessage.Reply(context, isAccepted, AccountJson.Default.Boolean);
    });

    /// <summary>Returns if the user has no second factor, or if the code is right and was not used before.</summary>
    /// <exception cref="RefusedException"><paramref name="refusal"/>, or ResourceExhausted after too many attempts.</exception>
    public async Task UseAsync(Account user, string? code, IPAddress client, ErrorCode refusal, CancellationToken token)
    {
        if (user.Totp is not { } secret)
        {
            return;
        }

        if (string.IsNullOrWhiteSpace(code))
        {
            var problem = new Problem(refusal, "the code of the second factor is missing", [], null) { Reason = Reasons.TotpRequired };
            throw new RefusedException(problem);
        }

        DateTimeOffset now = time.GetUtcNow();
        var attempt = new CodeAttempt(user.Name, secret.StepOf(code, now));
        if (await AskAsync(secret.Id(), attempt, token) ?? await DecideAsync(secret.Id(), attempt, token))
        {
            return;
        }

        failures.Add(Credential.Code, user.Name, client);
        string clock = string.Create(CultureInfo.InvariantCulture, $"node {self.Name} has the time {now.UtcDateTime:HH:mm:ss} UTC");
        throw attempt.Step is null
            ? new RefusedException(refusal, "the code is wrong", [$"{clock}, and the clock of your app must be within 30 s of it"])
            : new RefusedException(refusal, "this code was used already", ["wait for the next one"]);
    }

    /// <returns>Null if this node must decide, also because the other one has failed.</returns>
    private async Task<bool?> AskAsync(string secretId, CodeAttempt attempt, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        NodeId node = now.Gossip.Members.Members.Where(m => m.Status == MemberStatus.Alive)
            .Select(m => m.Id).Append(self.Id).MinBy(id => id.Value);
        using var limit = new TimeLimit(PeerTimeout, time, token);
        try
        {
            AccountJson json = AccountJson.Default;
            return node == self.Id ? null : await proxy.SendAsync(
                node, HttpMethod.Post, $"{Root}/{secretId}", attempt, json.CodeAttempt, json.Boolean, null, limit.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or RefusedException { Problem.Reason: not Reasons.TooManyCodes })
        {
            token.ThrowIfCancellationRequested();
            return null;
        }
    }

    private Task<bool> DecideAsync(string secretId, CodeAttempt attempt, CancellationToken token) => store.InTurnAsync(
        async () =>
        {
            if (_limiter.AdmitCode(secretId, time.GetElapsedTime(_start)) is { Ticks: > 0 } wait)
            {
                Problem problem = Errors.Exhausted(
                    $"there were too many wrong codes for user '{attempt.User}'",
                    $"try again in {(int)Math.Ceiling(wait.TotalSeconds)} s").Problem;
                throw new RefusedException(problem with { Reason = Reasons.TooManyCodes });
            }

            IReadOnlyList<long> before = store.Stored.UsedStepsOf(attempt.User, secretId);
            if (attempt.Step is not { } step || before.Contains(step))
            {
                return false;
            }

            var used = new UsedCodes(secretId, [.. before.TakeLast(StepsKept - 1), step]);
            await store.SetAsync(
                StoredAccounts.CodesSettingOf(attempt.User), JsonSerializer.Serialize(used, AccountJson.Default.UsedCodes));
            _limiter.SucceedCode(secretId);
            return true;
        },
        token);
}
