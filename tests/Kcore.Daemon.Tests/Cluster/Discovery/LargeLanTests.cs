using System.Net;
using Kcore.Daemon.Cluster.Discovery;

namespace Kcore.Daemon.Tests.Cluster.Discovery;

/// <summary>The engines of all members of a large cluster on one link. Every node has to process each multicast.</summary>
public sealed class LargeLanTests
{
    private readonly List<(MdnsEngine Engine, IPEndPoint Address)> _nodes = [];
    private readonly List<(TimeSpan At, MdnsEngine From, bool IsResponse)> _multicasts = [];
    private TimeSpan _now;

    [Theory]
    [InlineData(40)]
    [InlineData(200)]
    public void A_few_members_answer_a_new_node_in_time_and_one_asks_for_all(int members)
    {
        for (int i = 0; i < members; i++)
        {
            Add(DnsCodecTests.Node with { ClusterId = 7 }, members, isAnnouncing: false);
        }

        RunFor(TimeSpan.FromMinutes(10));
        Assert.InRange(_multicasts.Count(m => !m.IsResponse), 8, 12);
        Assert.InRange(_multicasts.Count, 8, 40);
        _multicasts.Clear();

        MdnsEngine newcomer = Add(DnsCodecTests.Node with { ClusterId = null }, 1, isAnnouncing: true);
        RunFor(TimeSpan.FromSeconds(0.9));

        Assert.Equal(2, _multicasts.Count(m => m.From != newcomer));
    }

    [Fact]
    public void A_node_with_another_key_or_cluster_answers_as_well()
    {
        for (int i = 0; i < 20; i++)
        {
            Add(DnsCodecTests.Node with { ClusterId = 7 }, 100, isAnnouncing: false);
        }

        string otherKey = new('0', DnsCodecTests.Node.KeyFingerprint.Length);
        MdnsEngine[] others =
        [
            Add(DnsCodecTests.Node with { ClusterId = 8 }, 100, isAnnouncing: false),
            Add(DnsCodecTests.Node with { ClusterId = 7, KeyFingerprint = otherKey }, 100, isAnnouncing: false),
        ];
        Add(DnsCodecTests.Node with { ClusterId = null }, 1, isAnnouncing: true);
        RunFor(TimeSpan.FromSeconds(0.9));

        Assert.All(others, other => Assert.Contains(_multicasts, m => m.From == other && m.IsResponse));
    }

    [Fact]
    public void The_first_network_makes_no_member_announce_itself_but_a_new_epoch_does()
    {
        Announcement empty = DnsCodecTests.Node with { NodeUid = 1, ClusterId = 7, HasNeverAllocated = true };
        MdnsEngine member = Add(empty, 100, isAnnouncing: false);

        member.Announce(empty with { HasNeverAllocated = false }, _now);
        RunFor(TimeSpan.FromSeconds(5));
        Assert.Empty(_multicasts);

        member.Announce(empty with { HasNeverAllocated = false, ClusterEpoch = 99 }, _now);
        RunFor(TimeSpan.FromSeconds(5));
        Assert.Equal(2, _multicasts.Count);
    }

    /// <param name="isAnnouncing">False for a node that has started some seconds ago.</param>
    private MdnsEngine Add(Announcement node, int members, bool isAnnouncing)
    {
        int number = _nodes.Count + 1;
        TimeSpan started = isAnnouncing ? _now : _now - TimeSpan.FromSeconds(5);
        var address = new IPEndPoint(new IPAddress([10, 0, 0, (byte)number]), MdnsSocket.Port);
        var engine = new MdnsEngine(new Random(number));
        engine.SetInterfaces([new MdnsInterface("eth0", 2, [new MdnsSubnet(address.Address, 24)])], started);
        engine.SetMembers(members, started);
        engine.Announce(node with { NodeUid = (uint)number }, started);
        while (engine.NextDeadline < _now)
        {
            engine.HandleDeadline(engine.NextDeadline, []);
        }

        _nodes.Add((engine, address));
        return engine;
    }

    private void RunFor(TimeSpan time)
    {
        TimeSpan end = _now + time;
        while (_nodes.MinBy(n => n.Engine.NextDeadline) is var next && next.Engine.NextDeadline <= end)
        {
            _now = next.Engine.NextDeadline;
            List<MdnsEffect> effects = [];
            next.Engine.HandleDeadline(_now, effects);
            foreach (MdnsEffect.Send send in effects.OfType<MdnsEffect.Send>())
            {
                _multicasts.Add((_now, next.Engine, send.Message.IsResponse));
                byte[] datagram = DnsWriter.Write(send.Message);
                _nodes.ForEach(n => n.Engine.HandleDatagram(2, datagram, next.Address, _now, []));
            }
        }

        _now = end;
    }
}
