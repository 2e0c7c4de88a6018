using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>Runs a trace: all nodes of the path record, the first one sends the probes, and all report what they have seen.</summary>
internal sealed class Tracer(LocalNode self, CatalogHub catalog, ProbeStation station, NodeProxy proxy, TimeProvider time)
{
    /// <summary>For each call. A station waits up to 6 s for guests that do not answer.</summary>
    private static readonly TimeSpan CallLimit = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan NameLimit = TimeSpan.FromSeconds(3);

    /// <summary>One trace while it runs.</summary>
    /// <param name="Absent">Why a node does not take part. The probes cross it anyway, because its kernel needs no daemon.</param>
    private sealed record Run(uint Id, TracePath Path, CatalogSnapshot Now, ConcurrentDictionary<NodeId, string> Absent);

    public async Task<TraceReport> RunAsync(TraceRequest request, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        TracePlan plan = TracePlan.Of(request with { To = await ResolveAsync(request, now, token) }, now);
        ImmutableArray<TraceStep> steps = plan.Steps;
        if (plan.Path is not null)
        {
            uint id = (uint)RandomNumberGenerator.GetInt32(1, int.MaxValue);
            TraceEvidence found = await CollectAsync(new Run(id, plan.Path, now, new()), token);
            steps = [.. steps, .. new PathSteps(plan.Path, found, now).All()];
        }

        return new TraceReport(request.From.Text, request.To.Text, steps, TraceSteps.Verdict(steps));
    }

    /// <summary>Asks the name server of this host for a target that has a domain, and that the catalog does not know.</summary>
    private async Task<GivenEnd> ResolveAsync(TraceRequest request, CatalogSnapshot now, CancellationToken token)
    {
        GivenEnd target = request.To;
        bool isOutside = target.Address is null && target.Text.Contains('.', StringComparison.Ordinal)
            && Uri.CheckHostName(target.Text) == UriHostNameType.Dns
            && !target.Text.TrimEnd('.').EndsWith(DerivedNames.GuestDomain, StringComparison.OrdinalIgnoreCase);
        if (!isOutside || new TraceEnds(now, request.IsIpv6).Of(target) is not [])
        {
            return target;
        }

        using TimeLimit limit = new(NameLimit, time, token);
        try
        {
            AddressFamily family = request.IsIpv6 ? AddressFamily.InterNetworkV6 : AddressFamily.InterNetwork;
            IPAddress[] found = await Dns.GetHostAddressesAsync(target.Text, family, limit.Token).WaitAsync(limit.Token);
            return target with { Address = found.FirstOrDefault(TraceRequest.IsOfOneMachine) };
        }
        catch (Exception e) when (e is SocketException or ArgumentException || limit.IsOver)
        {
            return target;
        }
    }

    private async Task<TraceEvidence> CollectAsync(Run run, CancellationToken token)
    {
        TracePath path = run.Path;
        NodeId[] nodes = [.. path.Nodes.Distinct()];
        Dictionary<NodeId, WatchResult> watching =
            await AllAsync(run, nodes, StationEndpoints.Watch, node => WatchOrderOf(path, node), token);
        TraceEvidence found = new(path, AnswerOf(path.From), AnswerOf(path.Last));
        try
        {
            if (watching.ContainsKey(path.Sender) && found.Source is null or { State: PortState.Answers })
            {
                found = found with { Sent = await CallAsync(run, path.Sender, StationEndpoints.Send, SendOrderOf(path), token) };
            }
        }
        finally
        {
            // This also ends the recordings after a failure.
            ReportOrder order = new(path.LastPort, path.Last.Address!, [.. nodes.Select(run.Now.NameOf)], path.IsEncrypted, !found.Works);
            Dictionary<NodeId, NodeEvidence> reports = await AllAsync(
                run, watching.Keys, StationEndpoints.Report, _ => order, CancellationToken.None);
            found = found with { Nodes = reports, Absent = run.Absent };
        }

        return found;

        PortAnswer? AnswerOf(TraceEnd end) => end.Guest is null
            ? null
            : watching.GetValueOrDefault(end.Node!.Value)?.Ports.FirstOrDefault(port => port.Device == end.Guest.Nic.Device);
    }

    private static WatchOrder WatchOrderOf(TracePath path, NodeId node) =>
        new([.. new[] { path.From, path.Last }.Where(end => end.Node == node).Select(PortOf).OfType<ProbedPort>().Distinct()]);

    private static SendOrder SendOrderOf(TracePath path)
    {
        ProbeKind[] pings = path.MeasuresMtu ? [ProbeKind.Ping, ProbeKind.LargePing] : [];
        return new SendOrder([.. pings.Prepend(path.Port.Kind).Distinct()], path.To.Address!, path.Port.Number)
        {
            Guest = PortOf(path.From),
            NextHop = path.NextHop,
            Client = path.From.Node is null ? path.From.Address : null,
            LanGuest = path is { From.Host: null, To.Guest.IsInLan: true } ? PortOf(path.To) : null,
        };
    }

    private static ProbedPort? PortOf(TraceEnd end) => end.Guest is null
        ? null
        : new ProbedPort(end.Guest.Nic.Device, DerivedNames.MacText(end.Guest.Nic.Mac), end.Address!, end.Guest.Vm?.Name);

    private async Task<Dictionary<NodeId, TResult>> AllAsync<TOrder, TResult>(
        Run run, IEnumerable<NodeId> nodes, StationCall<TOrder, TResult> call, Func<NodeId, TOrder> order, CancellationToken token)
        where TResult : class
    {
        (NodeId Node, TResult? Result)[] results =
            await Task.WhenAll(nodes.Select(async node => (node, await CallAsync(run, node, call, order(node), token))));
        return results.Where(one => one.Result is not null).ToDictionary(one => one.Node, one => one.Result!);
    }

    /// <summary>Returns null if the node is absent.</summary>
    /// <exception cref="RefusedException">The node cannot do its part.</exception>
    private async Task<TResult?> CallAsync<TOrder, TResult>(
        Run run, NodeId node, StationCall<TOrder, TResult> call, TOrder order, CancellationToken token)
        where TResult : class
    {
        if (node == self.Id)
        {
            return await call.Run(station, run.Id, order, token);
        }

        if (run.Now.MemberOf(node)?.IsActive != true)
        {
            run.Absent[node] = "is dead";
            return null;
        }

        using TimeLimit limit = new(CallLimit, time, token);
        try
        {
            return await proxy.SendAsync(node, HttpMethod.Post, call.PathOf(run.Id), order, call.Order, call.Result, null, limit.Token);
        }
        catch (Exception e) when (e is RefusedException { Problem.Code: ErrorCode.Unavailable } || limit.IsOver)
        {
            run.Absent[node] = $"does not answer node {self.Name}";
            return null;
        }
    }
}
