using System.Globalization;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Encryption;

/// <summary>A network whose traffic other hosts of the LAN cannot read, because WireGuard encrypts it.</summary>
public sealed class EncryptedNetworkTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Network = "secret";

    [Fact]
    public async Task Guests_reach_each_other_and_no_byte_of_theirs_is_seen_in_clear_whatever_happens_to_WireGuard()
    {
        await ReadyAsync();
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        string gateway = Three.NextSubnet() + ".1";

        // Set the default encryption on one node and create the network on another. Resetting the default later does not change the network.
        (await B.KctlAsync("cluster", "set", "encryption", "wireguard")).OrThrow();
        Guest? left = null, right = null;
        try
        {
            await Until.SeenAsync("the other node knows the default", async () =>
                (await A.KctlAsync("cluster", "status", "-o", "json")).Read(ApiJson.Default.ClusterReport).DefaultEncryption is not "wireguard" and var other ? other : null);
            (await A.KctlAsync("create", "network", Network, "--gateway-ip", gateway, "--type", "vxlan", "--wait", "--timeout", "50s")).OrThrow();
            (await A.KctlAsync("cluster", "set", "encryption", "none")).OrThrow();
            NetworkDetail detail = await B.DescribeNetworkAsync(Network);
            Assert.Equal("wireguard", detail.Encryption);
            Assert.Equal(1390, detail.Mtu);
            await Until.SeenAsync("every node has an address in the mesh", async () =>
                (await B.DescribeNetworkAsync(Network)).Nodes.All(n => n.Vtep?.StartsWith("100.127.", StringComparison.Ordinal) == true) ? null : "one has none");

            left = await Lan.AttachAsync(A, Network, "left");
            right = await Lan.AttachAsync(B, Network, "right");
            Assert.Equal(1390, left.Nic.Mtu);
            await using CanaryWatch watch = CanaryWatch.Start(Lan, [A]);
            await Until.SeenAsync("guests answer through the mesh", async () => await AnswersAsync(left, right) ? null : "no answer");
            Assert.True(await AnswersAsync(left, right, "-s", "1362", "-M", "do"), "a packet of the full 1390 bytes is not answered");

            await using BackgroundProcess talk = BackgroundProcess.Start(
                "ip", ["netns", "exec", left.Namespace, "ping", "-n", "-i", "0.01", "-p", CanaryWatch.Canary, right.Address], Path.Combine(Lan.Directory, "talk.log"));
            int before = await A.TunnelPidAsync();
            (await Command.RunAsync("kill", ["-9", before.ToString(CultureInfo.InvariantCulture)])).OrThrow();
            await Until.SeenAsync("the process of the mesh is back", async () =>
                await A.TunnelPidAsync() is not 0 and int now && now != before ? null : "not yet");
            await Until.SeenAsync("guests answer again", async () => await AnswersAsync(left, right) ? null : "no answer");

            // The mesh keeps running if the daemon crashes, and the next daemon adopts its process.
            int kept = await B.TunnelPidAsync();
            await B.KillAsync();
            Assert.True(await AnswersAsync(left, right), "guests do not answer while the daemon is down");
            B.Start(B.Settings);
            await B.AnswersAsync();
            Assert.Equal(kept, await B.TunnelPidAsync());

            KctlResult rotated = (await A.KctlAsync("node", "rotate-wireguard-key")).OrThrow();
            await Until.SeenAsync("the node states its new key", async () =>
                (await A.KctlAsync("describe", "node", A.Name, "-o", "json")).OrThrow().Read(ApiJson.Default.NodeDetail).WireguardKey is { } key && rotated.Stdout.Contains(key, StringComparison.Ordinal) ? null : "not yet");
            await Until.SeenAsync("guests answer under the new key", async () => await AnswersAsync(left, right) ? null : "no answer");

            // Wait for enough encrypted frames under the new key. A capture of only a few frames would prove little.
            long secret = watch.Secret;
            await Until.SeenAsync("two hundred frames under the new key", () =>
                Task.FromResult(watch.Secret >= secret + 200 ? null : $"{watch.Secret - secret} so far"));
            talk.Signal(Signal.Interrupt);
            CanaryReport seen = await watch.StopAsync();
            Output.WriteLine($"{seen.Frames} frames seen at {A.Name}'s port, {seen.Secret} of WireGuard");
            Assert.Null(seen.Leak);
        }
        finally
        {
            foreach (Guest guest in new[] { left, right }.OfType<Guest>())
            {
                await guest.Node.KctlAsync("detach", "nic", guest.Name, "--network", Network);
                await Lan.RemoveGuestAsync(guest);
            }

            await A.KctlAsync("delete", "network", Network);
            await A.KctlAsync("cluster", "set", "encryption", "none");
        }

        await Until.SeenAsync("nothing of the mesh is left", async () =>
        {
            foreach (LanNode node in Lan.Nodes)
            {
                if (await node.TunnelPidAsync() != 0 || (await Link.AllAsync(node.Namespace)).Any(l => l.Name == "kwg0"))
                {
                    return $"{node.Name} still has its process or its device";
                }
            }

            return null;
        });
    }

    private static async Task<bool> AnswersAsync(Guest from, Guest to, params string[] more) =>
        (await from.ExecAsync(["ping", "-n", "-c", "1", "-W", "1", "-p", CanaryWatch.Canary, .. more, to.Address])).ExitCode == 0;
}
