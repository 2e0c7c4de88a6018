using System.Net;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Bridging;

/// <summary>The frames that a guest in a LAN loses when its NIC migrates.</summary>
[Trait("Category", "slow")]
public sealed class LanMigrationTests(ITestOutputHelper output)
{
    private const string Address = "10.77.0.80";
    private const int Migrations = 50;

    [Fact]
    public Task Migrations_in_quick_succession_lose_frames_only_during_the_hand_over() => OwnLan.OnAsync(3, output, async lan =>
    {
        (Guest pc, string client) = await StartAsync(lan);
        string[] places = [pc.Namespace, await lan.AddNamespaceAsync("pc-b"), await lan.AddNamespaceAsync("pc-c")];
        await using NumberedFrames frames = new(client, IPAddress.Parse(Address), places);
        Random random = new(1);
        int at = 0, settled = await frames.NextAtAsync(places[at]);
        for (int migration = 1; migration <= Migrations; migration++)
        {
            // The NIC goes on to the third node, or straight back.
            int to = (at + random.Next(1, 3)) % 3;
            LanNode source = lan.Nodes[at];
            await MoveAsync(source, "--to", lan.Nodes[to].Name, "--netns", places[to], "--prepare");
            await ConfigureAsync(places[to]);
            int begun = await frames.NextAtAsync(places[at]);

            await MoveAsync(source, "--complete");
            int answered = frames.Sent;
            await Until.SeenAsync("the former port is removed", async () =>
                await Link.FindAsync(source.Namespace, pc.Nic.Device) is null ? null : source.Name);
            int ended = await frames.NextAtAsync(places[to]);

            Assert.Empty(frames.Lost(settled, begun));
            int[] lost = frames.Lost(begun, ended);
            output.WriteLine(
                $"migration {migration}: {lost.Length} of {ended - settled} lost, {lost.Count(n => n > answered)} after kctl");
            (at, settled) = (to, ended);
        }

        (await Netns.ExecAsync(places[at], "ping", "-c", "1", "-W", "30", "10.77.0.254")).OrThrow();
    });

    [Fact]
    public Task The_switch_is_told_again_when_a_late_source_has_let_the_NIC_go() => OwnLan.OnAsync(3, output, async lan =>
    {
        const ushort Rarp = 0x8035;
        (Guest pc, string client) = await StartAsync(lan);
        (LanNode source, LanNode target) = (lan.Nodes[0], lan.Nodes[1]);
        string place = (await lan.MoveAsync(source, pc, target, "--prepare")).Namespace;
        await ConfigureAsync(place);
        await using NumberedFrames frames = new(client, IPAddress.Parse(Address), [pc.Namespace, place]);

        source.Pause();
        using PacketSocket heard = PacketSocket.Open(client, "eth0", Rarp);
        string[] complete = ["move", "nic", "pc", "--network", "site", "--to", target.Name, "--complete", "--force"];
        await Until.SeenAsync(2 * Until.Timeout, "the others hand the NIC over", async () =>
            await target.KctlAsync(complete) is { ExitCode: not 0 } failed ? failed.Stderr : null);
        Assert.Equal(2, (await heard.CollectAsync(Until.Timeout, _ => true, most: 2)).Count);

        // After both announcements, the former guest draws the frames back.
        await pc.PingAsync("10.77.0.254");
        await frames.NextAtAsync(pc.Namespace);
        source.Resume();
        await frames.NextAtAsync(place);
    });

    private static async Task<(Guest Guest, string Client)> StartAsync(NodeLan lan)
    {
        foreach (LanNode node in lan.Nodes)
        {
            await lan.AddCardAsync(node, "lan1");
            node.Start(new DaemonSettings());
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        await FaultCourse.VotersAsync(lan, 3);
        LanNode first = lan.Nodes[0];
        (await first.KctlAsync("create", "network", "site", "--type", "bridge", "--all-nodes", "--uplink", "lan1", "--wait")).OrThrow();
        Guest pc = await lan.AttachAsync(first, "site", "pc");
        await ConfigureAsync(pc.Namespace);

        // An answer to ARP would show the switch where the guest is.
        string client = (await LanClient.AddAsync(lan)).Namespace;
        await Command.OutputAsync("ip", "-n", client, "neighbour", "replace", Address, "lladdr", pc.Nic.Mac, "dev", "eth0");
        return (pc, client);
    }

    /// <summary>Without IPv6, the guest sends nothing by itself.</summary>
    private static Task<string> ConfigureAsync(string place)
    {
        Netns.Sysctl(place, "net/ipv6/conf/eth0/disable_ipv6", "1");
        return Command.OutputAsync("ip", "-n", place, "address", "add", $"{Address}/24", "dev", "eth0");
    }

    private static async Task MoveAsync(LanNode asked, params string[] options) =>
        (await asked.KctlAsync(["move", "nic", "pc", "--network", "site", .. options])).OrThrow();
}
