using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The addresses that guests of a bridge network may claim, with the real kernel.</summary>
public sealed class LanGuardKernelTests
{
    private const ushort Arp = 0x0806;

    /// <summary>The last bytes of addresses. <see cref="Remote"/> belongs to a guest of another node.</summary>
    private const byte Original = 30, Remote = 31, Unknown = 99;

    [Fact]
    public async Task Only_its_guest_and_NICs_that_may_spoof_claim_a_known_address_of_their_network()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string[] names = ["db", Contracts.GuestPattern.NicName("db", 1), "clone", "router", "trial"];
        string[] guests = [.. names.Select((_, i) => lab.AddNamespace($"g{i}"))];
        LocalNicIntent[] nics =
            [.. names.Select((name, i) => Intents.Netns(name, i + 1, $"/run/netns/{guests[i]}") with { Address = null })];
        LocalNetworkIntent lan = Intents.Office with
        {
            Uplink = null,
            LocalNics = [.. nics[..3], nics[3] with { AllowSpoofing = true }],
            Addresses = [Known("db", Original), Known("mail", Remote)],
        };
        LocalNetworkIntent other = lan with
        {
            Name = "lab",
            Uid = new NetworkUid(UInt128.MaxValue),
            Bridge = "kbr-lab",
            LocalNics = [nics[4]],
            Addresses = [Known("printer", Remote)],
        };
        DataplaneIntent intent = new(node.Self, [], []) { Locals = [lan, other] };
        node.Start();
        await node.ConvergeAsync(intent);
        await KernelLab.UntilAsync(
            () => KernelLab.In(node.Namespace, "bridge link").Split("state forwarding").Length > nics.Length, "the ports forward");

        Assert.Equal([Original, Unknown], await PassingAsync(guests[0], node, lan));
        Assert.Equal([Original, Unknown], await PassingAsync(guests[1], node, lan));
        Assert.Equal([Unknown], await PassingAsync(guests[2], node, lan));
        Assert.Equal([Original, Remote, Unknown], await PassingAsync(guests[3], node, lan));
        Assert.Equal([Original, Unknown], await PassingAsync(guests[4], node, other));
        NftTables? listed = NftListing.Read([KernelLab.In(node.Namespace, "nft -j list table bridge kcore")]);
        Assert.Contains(GuestGuard.Drops(listed), drop => drop is { Device: "tap-00000003", Reason: DropReason.Arp, Count.Packets: 2 });

        // The original is deleted, and the next daemon reads the tables that this one has written.
        intent = intent with { Locals = [lan with { Addresses = [Known("mail", Remote)] }, other] };
        await node.ConvergeAsync(intent);
        Assert.Equal([Original, Unknown], await PassingAsync(guests[2], node, lan));
        string rules = KernelLab.In(node.Namespace, "nft --handle list table bridge kcore");
        await node.StopAsync();
        node.Start();
        await node.ConvergeAsync(intent);
        Assert.Equal(rules, KernelLab.In(node.Namespace, "nft --handle list table bridge kcore"));
    }

    private static LanAddress Known(string nic, byte last) => new(nic, new IPAddress([10, 66, 0, last]));

    /// <summary>Announces each address (RFC 5227, section 2.3), and returns those that the bridge has received.</summary>
    private static async Task<List<byte>> PassingAsync(string guest, LabNode node, LocalNetworkIntent network)
    {
        using PacketSocket sender = PacketSocket.Open(guest, "eth0", Arp);
        using PacketSocket receiver = PacketSocket.Open(node.Namespace, network.Bridge, Arp);
        byte[] all = [.. Enumerable.Repeat((byte)0xff, 6)];
        foreach (byte last in (byte[])[Original, Remote, Unknown])
        {
            sender.Send([.. all, .. sender.Mac, 8, 6, 0, 1, 8, 0, 6, 4, 0, 1, .. sender.Mac, 10, 66, 0, last, .. all, 10, 66, 0, last]);
        }

        List<byte> arrived = [];
        while (!arrived.Contains(Unknown) && await receiver.CollectAsync(Until.Timeout, f => f[29] == 66, most: 1) is [var frame])
        {
            arrived.Add(frame[31]);
        }

        return arrived;
    }
}
