using System.Diagnostics.CodeAnalysis;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

/// <summary>Compares the devices with an oracle that knows the whole network.</summary>
internal sealed partial class MeshSimulation
{
    /// <summary>How often one event may make a daemon choose the endpoint of one peer.</summary>
    private const int ChoicesMax = 5;

    private readonly Dictionary<(SimulatedHost Host, WireguardKey Peer), List<Move>> _moves = [];
    private SimulatedHost? _traced;
    private string _event = "the start";

    private sealed record Move(TimeSpan At, bool IsRoaming, IPEndPoint Endpoint);

    /// <summary>The hosts that should reach each other.</summary>
    public IEnumerable<SimulatedHost> Running => Hosts.Where(host => host.Device is not null);

    public IEnumerable<(SimulatedHost From, SimulatedHost To)> Pairs =>
        from a in Running from b in Running where a != b select (a, b);

    public static IPEndPoint? EndpointOf(SimulatedHost from, SimulatedHost to) => from.Device?.PeerOf(to.Key)?.Info.Endpoint;

    public static void SendData(SimulatedHost from, SimulatedHost to) =>
        from.Device?.Send(MeshAddresses.Moved(to.MeshAddress, to.Range), payload: "data");

    /// <summary>The oracle. It assumes that each host can learn its outer endpoint from a server.</summary>
    public bool HasDirectPath(SimulatedHost a, SimulatedHost b)
    {
        if (a == b || _cuts.Contains((a.Index, b.Index)))
        {
            return false;
        }

        if (ShareOffice(a, b) || (a.Address6 is not null && b.Address6 is not null))
        {
            return true;
        }

        bool canPunch = a.Router?.Kind == NatKind.PortPreserving && b.Router?.Kind == NatKind.PortPreserving;
        return a.Address4 is not null && b.Address4 is not null && (IsOpen(a) || IsOpen(b) || canPunch);

        static bool IsOpen(SimulatedHost host) => host.Router is null or { Kind: NatKind.OneToOne or NatKind.FullCone };
    }

    public bool Reaches(SimulatedHost from, SimulatedHost to)
    {
        (IsTracing, _traced) = (true, null);
        SendData(from, to);
        IsTracing = false;
        return _traced == to;
    }

    public void NoteArrival(SimulatedHost receiver) => _traced = receiver;

    /// <summary>Packets that cross on two paths make both devices roam for a while. Only <see cref="StayCalm"/> forbids that.</summary>
    public void NoteMove(SimulatedHost host, WireguardKey peer, bool isRoaming, IPEndPoint endpoint)
    {
        List<Move> moves = _moves[(host, peer)] = _moves.GetValueOrDefault((host, peer)) ?? [];
        moves.Add(new Move(Now, isRoaming, endpoint));
        if (!isRoaming && moves.Count(move => !move.IsRoaming) > ChoicesMax)
        {
            Fail($"an endpoint flaps: {Describe(host, Hosts.First(other => other.Key.Equals(peer)))}");
        }
    }

    /// <summary>Names what happens next, for the messages, and counts the changes of endpoints anew.</summary>
    public void Begin(string description)
    {
        _event = $"{description} at {Now.TotalSeconds:F2} s";
        _moves.Clear();
    }

    /// <summary>Runs until each pair has the best kind of path that exists, and returns how long that took.</summary>
    public TimeSpan Converge(TimeSpan limit) => RunUntil(limit, TimeSpan.FromSeconds(1), (a, b) => IsBestKind(a, b) && IsServed(a, b));

    /// <summary>Runs until each pair has any path, and returns how long that took.</summary>
    public TimeSpan Reconnect(TimeSpan limit) => RunUntil(limit, TimeSpan.FromMilliseconds(50), IsServed);

    /// <summary>Runs, and requires that all paths work and that no endpoint changes.</summary>
    public void StayCalm(TimeSpan duration, TimeSpan step)
    {
        _moves.Clear();
        for (TimeSpan end = Now + duration; Now < end;)
        {
            Run(step);
            foreach ((SimulatedHost host, WireguardKey peer) in _moves.Keys)
            {
                Fail($"an endpoint has changed without need: {Describe(host, Hosts.First(other => other.Key.Equals(peer)))}");
            }

            RunUntil(TimeSpan.Zero, step, IsServed);
        }
    }

    [DoesNotReturn]
    public void Fail(string text) =>
        Assert.Fail($"Seed {_seed} with {Hosts.Count} hosts, at {Now.TotalSeconds:F2} s, after {_event}: {text}");

    private static bool ShareOffice(SimulatedHost a, SimulatedHost b) => a.Router is not null && a.Router == b.Router;

    private TimeSpan RunUntil(TimeSpan limit, TimeSpan step, Func<SimulatedHost, SimulatedHost, bool> isRight)
    {
        TimeSpan start = Now;
        (SimulatedHost From, SimulatedHost To)[] wrong;
        while ((wrong = [.. Pairs.Where(pair => !isRight(pair.From, pair.To)).Take(1)]) is not [])
        {
            // Only this pair is checked meanwhile, because checking all takes longer than the simulation.
            (SimulatedHost from, SimulatedHost to) = wrong[0];
            while (!isRight(from, to))
            {
                if (Now - start >= limit)
                {
                    Fail($"no {(HasDirectPath(from, to) ? "direct" : "relayed")} path: {Describe(from, to)}");
                }

                Run(step);
            }
        }

        return Now - start;
    }

    private bool IsServed(SimulatedHost a, SimulatedHost b) =>
        Reaches(a, b) || !(HasDirectPath(a, b) || Running.Any(relay => HasDirectPath(a, relay) && HasDirectPath(relay, b)));

    private bool IsBestKind(SimulatedHost a, SimulatedHost b)
    {
        IPAddress? address = EndpointOf(a, b)?.Address;
        return !HasDirectPath(a, b)
            || (address is not null && (ShareOffice(a, b) ? IsInOffice(address) : !MeshAddresses.IsRelayed(address)));
    }

    private string Describe(SimulatedHost a, SimulatedHost b) => $"\n{Side(a, b)}\n{Side(b, a)}";

    private string Side(SimulatedHost from, SimulatedHost to)
    {
        IEnumerable<Move> moves = _moves.GetValueOrDefault((from, to.Key)) ?? [];
        return $"{from} sends to {EndpointOf(from, to)}, has the relays {from.Daemon?.Finder.Routes?.Relays}"
            + string.Concat(moves.TakeLast(12).Select(
                move => $"\n  {move.At.TotalSeconds:F2} s: {(move.IsRoaming ? "roams to" : "chooses")} {move.Endpoint}"));
    }
}
