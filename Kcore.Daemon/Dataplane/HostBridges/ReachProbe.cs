using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Asks the default gateway and other nodes by ICMP echo and ARP. It counts rounds instead of time, so that a stalled host loses nobody.</summary>
internal sealed class ReachProbe(TimeProvider time)
{
    private const int NodesMax = 8, RoundsBefore = 5, RoundsAfter = 40;

    private static readonly TimeSpan Round = TimeSpan.FromMilliseconds(200);

    /// <summary>Returns what the host reaches through a card.</summary>
    public async Task<Reach> BeforeAsync(string card, IEnumerable<IPAddress> nodes, CancellationToken token)
    {
        using RouteSocket socket = RouteSocket.Open();
        int? index = socket.FindLink(card)?.Index;
        Dictionary<IPAddress, IPAddress> linked = LinkRoutes.Gateways(socket);
        IPAddress[] behind =
            [.. nodes.Where(node => linked.ContainsKey(node) || socket.FindRoute(node)?.LinkIndex == index).Take(NodesMax)];
        return await AskAsync(card, behind, RoundsBefore, now => now.Answers.Values.All(a => a == Answer.Echo), token);
    }

    /// <summary>Returns what the host has lost on the bridge, or null.</summary>
    public async Task<string?> LossAsync(string bridge, Reach before, CancellationToken token) =>
        (await AskAsync(bridge, [.. before.Answers.Keys], RoundsAfter, now => now.LossSince(before) is null, token)).LossSince(before);

    private async Task<Reach> AskAsync(string device, IPAddress[] addresses, int rounds, Func<Reach, bool> isEnough, CancellationToken token)
    {
        using EchoSocket? echo = EchoSocket.Open(out _);
        using RouteSocket socket = RouteSocket.Open();
        int? index = socket.FindLink(device)?.Index;

        // A request that took a further link would prove nothing about the device.
        bool canSend = index is { } through && echo?.TrySendThrough(through) == true;
        Dictionary<IPAddress, Answer> answers = addresses.Distinct().ToDictionary(a => a, _ => Answer.None);
        for (int round = 1; ; round++)
        {
            IPAddress? gateway = HostInterfaceReader.ReadGateway(socket) is { } router && router.LinkIndex == index ? router.Address : null;
            if (gateway is not null)
            {
                answers.TryAdd(gateway, Answer.None);
            }

            // Sending also makes the kernel ask by ARP. A routing rule for the device can divert the requests to another router,
            // so every second round sends them directly.
            SocketFlags flags = round % 2 == 0 ? SocketFlags.DontRoute : SocketFlags.None;
            foreach (IPAddress address in answers.Keys)
            {
                _ = canSend && echo!.TrySend(address, flags);
            }

            await ReceiveAsync(echo, answers, token);
            foreach (IPAddress neighbour in index is { } link ? Reachable(socket, link) : [])
            {
                if (answers.TryGetValue(neighbour, out Answer known) && known == Answer.None)
                {
                    answers[neighbour] = Answer.Arp;
                }
            }

            var now = new Reach(gateway, answers.ToImmutableDictionary());
            if (round == rounds || isEnough(now))
            {
                return now;
            }
        }
    }

    private static IEnumerable<IPAddress> Reachable(RouteSocket socket, int index) => socket.DumpNeighbours(AddressFamily.InterNetwork, index)
        .Where(n => n.LinkIndex == index && n.State == NeighbourState.Reachable)
        .Select(n => n.Destination)
        .OfType<IPAddress>();

    private async Task ReceiveAsync(EchoSocket? echo, Dictionary<IPAddress, Answer> answers, CancellationToken token)
    {
        if (echo is null)
        {
            await Task.Delay(Round, time, token);
            return;
        }

        using var limit = new TimeLimit(Round, time, token);
        try
        {
            while (true)
            {
                if (await echo.ReceiveAsync(limit.Token) is { } sender && answers.ContainsKey(sender))
                {
                    answers[sender] = Answer.Echo;
                }
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // The round is over.
        }
    }
}
