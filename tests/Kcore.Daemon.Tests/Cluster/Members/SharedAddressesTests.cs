using System.Net;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Members;

public sealed class SharedAddressesTests
{
    [Fact]
    public void Members_with_one_address_are_named_with_what_to_configure()
    {
        string finding = Assert.Single(SharedAddresses.Of(View(At("b", "10.0.2.15"), At("a", "10.0.2.15"), At("c", "10.0.0.3")))).Text;

        Assert.StartsWith("nodes a, b have the same address 10.0.2.15,", finding, StringComparison.Ordinal);
        Assert.Contains("set advertise in /etc/kcore/kcored.yaml", finding, StringComparison.Ordinal);
        Assert.DoesNotContain("remove", finding, StringComparison.Ordinal);
    }

    [Fact]
    public void A_dead_member_whose_address_is_in_use_may_have_been_replaced() =>
        Assert.EndsWith(
            "if b was replaced, remove it",
            Assert.Single(SharedAddresses.Of(View(At("a", "10.0.0.1"), At("b", "10.0.0.1", MemberStatus.Dead)))).Advice,
            StringComparison.Ordinal);

    [Fact]
    public void Members_that_left_or_never_had_an_address_share_none() =>
        Assert.Empty(SharedAddresses.Of(View(At("a", "10.0.0.1"), At("b", "10.0.0.1", MemberStatus.Left), At("c", "127.0.0.1"), At("d", "127.0.0.1"))));

    private static MembershipView View(params Member[] members) => new(1, default, [.. members]);

    private static Member At(string name, string address, MemberStatus status = MemberStatus.Alive) => new()
    {
        Id = new NodeId(name[0]),
        Name = name,
        Epoch = 1,
        BootNonce = 1,
        Endpoint = new IPEndPoint(IPAddress.Parse(address), 7946),
        RaftPort = 7947,
        Status = status,
    };
}
