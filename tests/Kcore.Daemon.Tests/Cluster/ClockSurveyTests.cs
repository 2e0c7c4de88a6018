using System.Net;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Operations.Health;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster;

public sealed class ClockSurveyTests
{
    private static readonly DateTimeOffset Right = ClockState.Earliest;

    private readonly Dictionary<string, DateTimeOffset?> _unusual = new(StringComparer.Ordinal);
    private ClockCheck.PeerClock[] _known = [];

    [Fact]
    public async Task Two_clocks_that_agree_suffice_until_one_of_their_nodes_is_gone()
    {
        Assert.Equal("bc", await AskedAsync("bcdef"));
        Assert.Empty(await AskedAsync("abcdef"));
        Assert.Equal("a", await AskedAsync("acdef"));
    }

    [Fact]
    public async Task A_clock_that_differs_leads_to_four_questions()
    {
        _unusual["b"] = Right.AddDays(1);

        Assert.Equal("abcd", await AskedAsync("abcdef"));
        Assert.Empty(await AskedAsync("abcdef"));
    }

    [Fact]
    public async Task A_silent_node_is_asked_once_in_each_survey_that_needs_it()
    {
        _unusual["a"] = null;

        Assert.Equal("ab", await AskedAsync("ab"));
        Assert.Equal("ac", await AskedAsync("abc"));
        Assert.Empty(await AskedAsync("abc"));
    }

    private static Member NodeOf(char name) => new()
    {
        Id = new NodeId((UInt128)name),
        Name = name.ToString(),
        Status = MemberStatus.Alive,
        Endpoint = new IPEndPoint(IPAddress.Any, 0),
        RaftPort = 0,
        Epoch = 0,
        BootNonce = 0,
    };

    /// <summary>Each letter is a node.</summary>
    private async Task<string> AskedAsync(string alive)
    {
        List<string> asked = [];
        _known = await ClockCheck.SurveyAsync(_known, [.. alive.Select(NodeOf)], peer => peer.Time == Right, node =>
        {
            asked.Add(node.Name);
            DateTimeOffset? time = _unusual.TryGetValue(node.Name, out DateTimeOffset? other) ? other : Right;
            return Task.FromResult(new ClockCheck.PeerClock(node, time, 0));
        });
        return string.Concat(asked);
    }
}
