using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Compares the clock of this host with those of other nodes, updates the <see cref="CheckedClock"/>, and reports it.</summary>
internal sealed class ClockCheck(LocalNode self, CatalogHub catalog, NodeProxy proxy, CheckedClock clock, TimeProvider time) : IReconciler
{
    /// <summary>Five clocks outvote two wrong ones, and the cost does not grow with the cluster.</summary>
    private const int PeersMax = 4;

    /// <summary>With this host, these are the majority, whatever the other clocks show.</summary>
    private const int PeersEnough = PeersMax / 2;

    /// <summary>A jump of the clock sends no notification.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(10);

    /// <summary>How often the time is stored, and how often other nodes are asked while the clock seems right.</summary>
    private static readonly TimeSpan Refresh = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(5);
    private static readonly Remedy Synchronise = Remedy.Run("timedatectl set-ntp true");

    private PeerClock[] _peers = [];
    private volatile Finding[] _findings = [];

    public IEnumerable<Finding> Findings => _findings;

    private IEnumerable<DateTimeOffset> PeerTimes => _peers.Select(TimeOf).OfType<DateTimeOffset>();

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        // A start must not wait for the disk.
        await Task.Yield();
        try
        {
            while (true)
            {
                clock.Store();
                _peers = [];
                for (long begun = time.GetTimestamp(); time.GetElapsedTime(begun) < Refresh;)
                {
                    await CheckAsync(stoppingToken);
                    await Task.Delay(PollInterval, time, stoppingToken);
                }
            }
        }
        finally
        {
            clock.Store();
        }
    }

    /// <summary>Asks only nodes whose answers can change the verdict, because each question costs a handshake.</summary>
    /// <param name="known">Earlier answers. They count while their nodes are alive, so a node that joins replaces none of them.</param>
    /// <param name="alive">The other nodes, in the order in which they are asked.</param>
    internal static async Task<PeerClock[]> SurveyAsync(
        PeerClock[] known, Member[] alive, Func<PeerClock, bool> agrees, Func<Member, Task<PeerClock>> ask)
    {
        PeerClock[] peers = [.. known.Where(p => p.Time is not null && Array.Exists(alive, m => m.Id == p.Node.Id))];
        for (int wanted = PeersEnough; wanted <= PeersMax && peers.Count(agrees) < PeersEnough; wanted += PeersEnough)
        {
            IEnumerable<Member> unasked = alive.ExceptBy(peers.Select(p => p.Node.Id), m => m.Id);
            PeerClock[] answers = await Task.WhenAll(unasked.Take(wanted - peers.Length).Select(ask));
            peers = [.. peers, .. answers];
        }

        return peers;
    }

    private static string TextOf(TimeSpan lead)
    {
        (double count, string unit) = lead.Duration() switch
        {
            { TotalHours: < 3 } span => (span.TotalMinutes, "minutes"),
            { TotalDays: < 3 } span => (span.TotalHours, "hours"),
            var span => (span.TotalDays, "days"),
        };
        return string.Create(CultureInfo.InvariantCulture, $"{count:0} {unit} {(lead > TimeSpan.Zero ? "ahead of" : "behind")}");
    }

    private static Finding Wrong(string text) => FindingKinds.ClockWrong.For($"the clock {text}", Synchronise);

    private async Task CheckAsync(CancellationToken token)
    {
        // Each node asks its successors, so all nodes get the same number of requests.
        IEnumerable<Member> alive = catalog.Current.Current.Members.Where(m => m.Id != self.Id && m.Status == MemberStatus.Alive);
        Member[] successors = [.. alive.OrderBy(m => (m.Id.CompareTo(self.Id) < 0, m.Id))];
        _peers = await SurveyAsync(IsDoubtful() ? [] : _peers, successors, Agrees, node => AskAsync(node, token));

        bool needsProof = IsDoubtful() || clock.Judge(PeerTimes, isSynchronised: false).Unconfirmed > TimeSpan.Zero;
        bool isSynchronised = needsProof && await IsSynchronisedAsync(token);
        _findings = [.. FindingsOf(clock.Update(PeerTimes, isSynchronised), time.GetUtcNow(), isSynchronised)];
    }

    private bool Agrees(PeerClock peer) =>
        TimeOf(peer) is { } other && other >= ClockState.Earliest && ClockSkew.Agree(other, time.GetUtcNow());

    private bool IsDoubtful() => clock.Judge(PeerTimes, isSynchronised: false).Fault != ClockFault.None;

    private IEnumerable<Finding> FindingsOf(ClockState state, DateTimeOffset host, bool isSynchronised) => state.Fault switch
    {
        ClockFault.Outvoted => [Wrong($"is {TextOf(host - state.Time)} the other nodes")],
        ClockFault.SetBack when host < ClockState.Earliest => [Wrong($"shows the year {host.Year}")],
        ClockFault.SetBack => [Wrong($"is {TextOf(host - state.Time)} a time that it has already shown")],
        ClockFault.Disputed =>
            from peer in _peers
            let other = TimeOf(peer) ?? host
            where !ClockSkew.Agree(host, other)
            let address = catalog.Current.Current.HostAddressOf(peer.Node)
            select FindingKinds.ClockDiffers.For(
                peer.Node.Name,
                $"the clock is {TextOf(host - other)} that of node {peer.Node.Name}",
                isSynchronised ? RemoteFindings.On(address, Synchronise).Anywhere() : Synchronise),
        _ => [],
    };

    private DateTimeOffset? TimeOf(PeerClock peer) => peer.Time + time.GetElapsedTime(peer.Timestamp);

    /// <summary>Each answer has the time of its host in the header <c>Date</c>.</summary>
    private async Task<PeerClock> AskAsync(Member node, CancellationToken token)
    {
        using var limit = new TimeLimit(AnswerLimit, time, token);
        try
        {
            await using NodeAnswer answer = await proxy.RequestAsync(node.Id, HttpMethod.Get, Routes.Version, null, null, limit.Token);
            return new PeerClock(node, answer.Response.Headers.Date, time.GetTimestamp());
        }
        catch (Exception) when (!token.IsCancellationRequested)
        {
            // Other findings report a node that does not answer, whatever the cause is.
            return new PeerClock(node, null, time.GetTimestamp());
        }
    }

    private async Task<bool> IsSynchronisedAsync(CancellationToken token)
    {
        try
        {
            var run = new ProgramRun("timedatectl", ["show", "--property=NTPSynchronized", "--value"], AnswerLimit, time);
            return (await run.ReadAsync(token)).Output.Trim() == "yes";
        }
        catch (Exception e) when (e is IOException or LateAnswerException)
        {
            return false;
        }
    }

    /// <param name="Time">Null if the node has not answered.</param>
    internal sealed record PeerClock(Member Node, DateTimeOffset? Time, long Timestamp);
}
