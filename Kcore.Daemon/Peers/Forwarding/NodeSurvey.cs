using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>The answer of one node. If it gave none, <paramref name="Failure"/> is a sentence with the reason.</summary>
internal sealed record NodeReply<T>(string Node, T? Answer, string? Failure)
    where T : class;

/// <summary>Sends one question to many nodes at the same time, for things that only each node itself knows.</summary>
internal sealed class NodeSurvey(LocalNode self, NodeProxy proxy, TimeProvider time)
{
    private const int AskedAtOnce = 32;

    /// <summary>The limit for each node.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <param name="members">The nodes to ask. A dead one counts as one that did not answer.</param>
    /// <param name="path">A path of <see cref="Routes"/> with escaped names.</param>
    /// <param name="type">The type of the answers.</param>
    /// <param name="own">Creates the answer of this node.</param>
    /// <param name="caller">The user on whose behalf the nodes are asked.</param>
    /// <param name="token">Ends the survey.</param>
    /// <returns>One reply for each node, ordered by name.</returns>
    public async Task<ImmutableArray<NodeReply<T>>> AskAsync<T>(
        IEnumerable<Member> members, string path, JsonTypeInfo<T> type, Func<CancellationToken, Task<T>> own, ApiCaller? caller, CancellationToken token)
        where T : class
    {
        ConcurrentBag<NodeReply<T>> replies = [];
        await Parallel.ForEachAsync(members, new ParallelOptions { MaxDegreeOfParallelism = AskedAtOnce, CancellationToken = token }, async (member, ended) =>
            replies.Add(member.Id == self.Id ? new NodeReply<T>(self.Name, await own(ended), null) : await AskAsync(member, path, type, caller, ended)));
        return [.. replies.OrderBy(r => r.Node, StringComparer.Ordinal)];
    }

    private async Task<NodeReply<T>> AskAsync<T>(Member member, string path, JsonTypeInfo<T> type, ApiCaller? caller, CancellationToken token)
        where T : class
    {
        if (member.Status == MemberStatus.Dead)
        {
            return new NodeReply<T>(member.Name, null, $"node {member.Name} is dead");
        }

        using var limit = new TimeLimit(Timeout, time, token);
        try
        {
            return new NodeReply<T>(member.Name, await proxy.SendAsync(member.Id, HttpMethod.Get, path, null, type, caller, limit.Token), null);
        }
        catch (RefusedException e)
        {
            return new NodeReply<T>(member.Name, null, $"node {member.Name}: {e.Problem.Message}");
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return new NodeReply<T>(member.Name, null, $"node {member.Name} did not answer within {Timeout.TotalSeconds:0} s");
        }
    }
}
