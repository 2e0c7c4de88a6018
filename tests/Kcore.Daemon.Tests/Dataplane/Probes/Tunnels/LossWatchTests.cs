using System.Net;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Tunnels;

/// <summary>Measures packet loss. Late answers and restarts of a daemon must not count as loss.</summary>
public sealed class LossWatchTests
{
    private static readonly IPAddress _address = IPAddress.Parse("192.0.2.11");

    private readonly LossWatch _watch = new(new PathRules(), 122);
    private readonly Random _random = new(7);
    private readonly List<(UInt128 Nonce, TimeSpan At)> _answers = [];
    private TimeSpan _now = TimeSpan.FromHours(1);
    private ulong _nonce;
    private int _asked;

    public LossWatchTests() => _watch.Observe([new PathPeer(B, _address, true)], _now);

    [Fact]
    public void A_path_that_loses_half_of_the_packets_is_named_within_seconds_and_cleared_when_it_loses_none()
    {
        _watch.Doubt(B, _now);
        Run(6, () => _random.Next(2) == 0 ? TimeSpan.Zero : null);
        Assert.InRange(_watch.Losses[B], 20, 80);

        Run(15, () => TimeSpan.Zero);
        Assert.Empty(_watch.Losses);
        Assert.Null(_watch.NextDeadline);
    }

    [Fact]
    public void Late_answers_are_no_loss()
    {
        _watch.Doubt(B, _now);
        Run(10, () => TimeSpan.FromSeconds(1.9 * _random.NextDouble()));

        Assert.Equal((new PathRules().LossCount, 0), (_asked, _watch.Losses.Count));
    }

    [Fact]
    public void A_peer_that_is_silent_for_a_while_or_for_good_loses_no_packets()
    {
        _watch.Doubt(B, _now);
        Run(1, () => TimeSpan.Zero);
        Run(1, () => null);
        Run(8, () => TimeSpan.Zero);
        Assert.Empty(_watch.Losses);

        _watch.Doubt(B, _now);
        Run(10, () => null);
        Assert.Empty(_watch.Losses);
    }

    [Fact]
    public void A_silence_of_this_node_proves_nothing()
    {
        for (int i = 0; i < 5; i++)
        {
            _watch.Doubt(B, _now);
            Run(0.7, () => _random.Next(2) == 0 ? TimeSpan.Zero : null);
            _now += TimeSpan.FromMinutes(1);
        }

        Assert.Empty(_watch.Losses);
    }

    [Fact]
    public void A_member_that_is_suspected_is_measured_and_one_that_left_is_forgotten()
    {
        Assert.Null(_watch.NextDeadline);
        _watch.Observe([new PathPeer(B, _address, false)], _now);
        Run(6, () => _random.Next(2) == 0 ? TimeSpan.Zero : null);
        Assert.True(_watch.Losses.ContainsKey(B));

        _watch.Observe([], _now);
        Assert.Empty(_watch.Losses);
    }

    /// <param name="answer">Returns the delay of the next answer, or null for no answer.</param>
    private void Run(double seconds, Func<TimeSpan?> answer)
    {
        for (TimeSpan end = _now + TimeSpan.FromSeconds(seconds); _now < end; _now += TimeSpan.FromMilliseconds(20))
        {
            foreach ((UInt128 nonce, _) in _answers.Where(a => a.At <= _now))
            {
                _watch.Answered(B, nonce);
            }

            _answers.RemoveAll(a => a.At <= _now);
            foreach (PathQuestion question in _watch.Ask(_now, () => ++_nonce))
            {
                _asked++;
                if (answer() is { } after)
                {
                    _answers.Add((question.Nonce, _now + after));
                }
            }
        }
    }
}
