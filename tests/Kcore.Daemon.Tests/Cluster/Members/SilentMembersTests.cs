using System.Net;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Members;

public sealed class SilentMembersTests
{
    [Theory]
    [InlineData("AAA", false, false)]
    [InlineData("ASA", false, false)]
    [InlineData("ASD", false, true)]
    [InlineData("ASL", false, false)]
    [InlineData("AS", false, false)]
    [InlineData("AAA", true, true)]
    public void A_node_says_so_when_none_of_several_others_answers(string states, bool isIsolated, bool isSilent)
    {
        Member[] members = [.. states.Select((s, i) => At(i + 1, s))];

        const string Text = "no other member answers this node: check its link, and that port 7946 is open; "
            + "tcpdump -ni eth0 udp port 7946 shows whether their packets arrive at this host";
        Assert.Equal(
            isSilent ? Text : null,
            SilentMembers.Of(new MembershipView(1, members[0].Id, [.. members]), isIsolated, "eth0")?.TextInCheck);
    }

    private static Member At(int number, char state) => new()
    {
        Id = new NodeId((ulong)number),
        Name = $"node-{number}",
        Epoch = 1,
        BootNonce = 1,
        Endpoint = new IPEndPoint(new IPAddress([192, 0, 2, (byte)number]), 7946),
        RaftPort = 7947,
        Status = state switch { 'A' => MemberStatus.Alive, 'S' => MemberStatus.Suspect, 'D' => MemberStatus.Dead, _ => MemberStatus.Left },
    };
}
