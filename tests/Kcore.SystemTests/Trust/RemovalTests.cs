using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Sites;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Trust;

/// <summary>A removal changes the cluster key. The removed host stays out, and a node that was off returns.</summary>
public sealed class RemovalTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    [Fact]
    public Task The_disk_of_a_removed_host_opens_nothing_and_no_guest_notices_the_change()
    {
        RequiresVms.Hypervisor();
        return OwnLan.OnAsync(5, output, async lan =>
        {
            var c = new ProtectedCluster(lan);
            (LanNode stolen, LanNode away, LanNode thief) = (c.C, lan.Nodes[3], lan.Nodes[4]);
            (Guest one, Guest other) = await FormAsync(c, away);
            string token = await SiteSteps.TokenAsync(c.A), oldKey = await File.ReadAllTextAsync(stolen.KeyPath);
            await Until.SeenAsync(Timeout, "the stolen host is a peer of the encrypted network", async () =>
                await PingsAsync(stolen, one) ? null : "no answer");
            await Task.WhenAll(stolen.KillAsync(), away.KillAsync());
            await Until.SeenAsync(Timeout, "both hosts are dead", async () =>
                (await c.A.StatusAsync()).Members.Count(m => m.Status == "dead") == 2 ? null : "not yet");
            long known = await c.A.LastEventAsync();

            await Until.SeenAsync(Timeout, "the host is removed", async () =>
                await c.B.KctlAsync("node", "remove", stolen.Name, "--force") is { ExitCode: not 0 } refused ? refused.ToString() : null);
            TimeSpan took = await Until.SeenAsync(Timeout, "the old key is gone", async () =>
            {
                await one.PingAsync(other.Address);
                return await HaveOneNewKeyAsync([c.A, c.B], oldKey);
            });
            output.WriteLine($"the old key is gone {took.TotalSeconds:0.0} s after the removal");
            Assert.DoesNotContain(await c.A.EventsAsync(known), e => e.Type is "VmFrozen" or "VmPaused" or "MemberSuspect");

            // The device of the stolen host still has its WireGuard key and its peers.
            Assert.False(await PingsAsync(stolen, one));
            thief.Start(new DaemonSettings { Key = oldKey, Join = [c.A.Address] });
            await NodeLan.OneClusterAsync([thief], Timeout);
            SiteSteps.AssertRefused(await SiteSteps.InstallAsync(thief, token), "a node was removed");
            Assert.Empty(await thief.VmsAsync());
            await thief.KillAsync();

            away.Start();
            await NodeLan.OneClusterAsync([c.A, c.B, away], Timeout);
            await Until.SeenAsync(Timeout, "the node that was off has only the new key", () => HaveOneNewKeyAsync([c.A, away], oldKey));
            Assert.DoesNotContain(await c.A.EventsAsync(known), e => e.Type is "VmFrozen" or "VmPaused");

            stolen.Start();
            await Until.SeenAsync(Timeout, "the removed host deletes its key", async () =>
                await File.ReadAllTextAsync(stolen.KeyPath) != oldKey ? null : "not yet");
            Assert.Equal("removed", (await stolen.StatusAsync()).Phase);
            (await stolen.KctlAsync("node", "reset", "--force")).OrThrow();
            await Until.SeenAsync(Timeout, "the reset host has a cluster of its own", async () =>
                (await stolen.KctlAsync("get", "nodes", "-o", "name")).Stdout.Trim() == stolen.Name ? null : "not yet");
            Assert.NotEqual(0, (await stolen.KctlAsync("export", "vm", "db", Path.Combine(lan.Directory, "db.raw"))).ExitCode);
            Assert.Equal(3, (await c.A.StatusAsync()).Members.Length);
        });
    }

    [Fact]
    public Task A_host_behind_NAT_that_was_off_during_a_removal_returns_by_itself() => SiteSteps.OnInternetAsync(output, async (lan, net) =>
    {
        LanNode hub = await net.AddRentedAsync("hub", "198.51.100.10");
        LanNode home = await net.AddBehindAsync("home", await net.AddRouterAsync("203.0.113.1", "10.5.0", Translation.RandomPorts));
        await net.FilterAsync(SiteSteps.OnlyMeshPort);
        await Task.WhenAll(lan.Nodes.Select(node => SiteSteps.StartAsync(node, SiteSteps.Fresh)));
        (await SiteSteps.InstallAsync(home, await SiteSteps.TokenAsync(hub))).OrThrow();
        LanNode[] others = [await net.AddRentedAsync("second", "198.51.100.11"), await net.AddRentedAsync("gone", "198.51.100.12")];
        foreach (LanNode node in others)
        {
            await SiteSteps.StartAsync(node, SiteSteps.Fresh);
            (await SiteSteps.InstallAsync(node, await SiteSteps.TokenAsync(hub))).OrThrow();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await NodeLan.SettledAsync(lan.Nodes);
        string oldKey = await File.ReadAllTextAsync(hub.KeyPath);
        await home.TerminateAsync();
        await Until.SeenAsync(Timeout, "a node leaves", async () =>
            await others[1].KctlAsync(["node", "leave"], Timeout) is { ExitCode: not 0 } refused ? refused.ToString() : null);
        await Until.SeenAsync(Timeout, "the old key is gone", () => HaveOneNewKeyAsync([hub, others[0]], oldKey));
        Assert.NotEqual(oldKey, await File.ReadAllTextAsync(others[1].KeyPath));

        await SiteSteps.StartAsync(home, SiteSteps.Fresh);

        await NodeLan.OneClusterAsync([hub, home, others[0]], Timeout);
    });

    /// <summary>The first three nodes are the voters. Two have a protected VM, and a guest each on an encrypted network.</summary>
    private static async Task<(Guest One, Guest Other)> FormAsync(ProtectedCluster c, LanNode fourth)
    {
        LanNode[] voters = [c.A, c.B, c.C];
        Array.ForEach(voters, node => node.Start(VmNodes.BiosSettings));
        await NodeLan.OneClusterAsync(voters, Timeout);
        await Until.SeenAsync(Timeout, "three nodes vote", async () =>
            await c.A.ClusterAsync() is { Changing: false, Voters.Length: 3 } ? null : "not yet");
        fourth.Start(VmNodes.BiosSettings);
        await NodeLan.OneClusterAsync([.. voters, fourth], Timeout);
        string[] network = ["--type", "vxlan", "--gateway-ip", "10.92.0.1", "--encryption", "wireguard", "--wait"];
        (await c.A.KctlAsync(["create", "network", ProtectedCluster.Network, .. network], Timeout)).OrThrow();
        BootSector.WriteImage(c.Image);
        await c.CreateAsync("db");
        Guest one = await c.Lan.AttachAsync(c.A, ProtectedCluster.Network, "one");
        return (one, await c.Lan.AttachAsync(c.B, ProtectedCluster.Network, "other"));
    }

    private static async Task<bool> PingsAsync(LanNode host, Guest guest) =>
        (await Netns.ExecAsync(host.Namespace, "ping", "-n", "-c", "1", "-W", "2", guest.Address)).ExitCode == 0;

    private static async Task<string?> HaveOneNewKeyAsync(LanNode[] nodes, string oldFile)
    {
        HashSet<string> ids = [];
        foreach (LanNode node in nodes)
        {
            ClusterKey[] own = [.. (await node.KeysAsync()).Keys.Where(key => key.State != "elsewhere")];
            ids.UnionWith(own.Select(key => key.Id));
            if ((await File.ReadAllTextAsync(node.KeyPath)).Contains(oldFile.Trim(), StringComparison.Ordinal))
            {
                return $"{node.Name} has the old key";
            }
        }

        return ids.Count == 1 ? null : string.Join(' ', ids);
    }
}
