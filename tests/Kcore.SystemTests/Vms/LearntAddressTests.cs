using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Vms;

/// <summary>Debian as a guest in a LAN whose router runs dnsmasq.</summary>
[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class LearntAddressTests(ITestOutputHelper output)
{
    private const string Vm = "files", First = "10.77.0.101", Second = "10.77.0.102";

    private static readonly TimeSpan _boot = TimeSpan.FromMinutes(10);

    [Fact]
    public async Task Ssh_reaches_a_guest_with_DHCP_also_after_a_restart_of_the_daemon_a_failover_and_a_new_lease()
    {
        string image = await RequiresVms.DebianAsync();
        await ProtectedCluster.RunAsync(output, cluster => RunAsync(cluster, image), VmNodes.UsualSettings);
    }

    private static async Task RunAsync(ProtectedCluster cluster, string image)
    {
        (LanNode a, LanNode b) = (cluster.A, cluster.B);
        string key = await PrepareAsync(cluster.Lan);
        (await a.KctlAsync("create", "network", "lan", "--type", "bridge", "--all-nodes", "--uplink", "eth1", "--wait")).OrThrow();
        await using (Serve(cluster.Lan, First))
        {
            string[] flags = ["--network", "lan", "--image", image, "--cpus", "1", "--memory", "512M", "--disk", "1G", "--ssh-key", key];
            KctlResult created = await a.KctlAsync(["create", "vm", Vm, .. flags, "--wait"], _boot);
            Assert.Contains($"answers at {First}", created.OrThrow().Stdout, StringComparison.Ordinal);
            await ReachedAsync(cluster, a, First);

            await ProtectedCluster.RestartAsync(a);
            Assert.Equal(First, (await a.VmAsync(Vm)).Summary.Address);

            await Until.SeenAsync("the node has joined again", async () =>
                await a.KctlAsync("set", "vm", Vm, "--copy-on", b.Name) is { ExitCode: not 0 } refused ? refused.Stderr : null);
            await ProtectedCluster.ProtectedAsync(a, Vm);
            await cluster.PowerOffAsync(a, Vm);
            await ReachedAsync(cluster, b, First);
        }

        await using (Serve(cluster.Lan, Second))
        {
            await ReachedAsync(cluster, b, Second);
        }
    }

    /// <summary>Adds the uplinks, and an ssh that leaves the files of the user alone. Returns the path of its public key.</summary>
    private static async Task<string> PrepareAsync(NodeLan lan)
    {
        foreach (LanNode node in lan.Nodes)
        {
            await lan.AddCardAsync(node, "eth1");
        }

        string key = Path.Combine(lan.Directory, "key");
        await Command.OutputAsync("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key);
        Executable.Write(Path.Combine(lan.Directory, "ssh"), $"""
            #!/bin/sh
            exec /usr/bin/ssh -F none -i {key} -o UserKnownHostsFile={key}.hosts -o StrictHostKeyChecking=accept-new \
              -o BatchMode=yes -o ConnectTimeout=30 "$@"
            """);
        return key + ".pub";
    }

    /// <summary>The server has one address, and refuses the renewal of any other.</summary>
    private static BackgroundProcess Serve(NodeLan lan, string address) => BackgroundProcess.Start(
        "ip",
        [
            "netns", "exec", lan.Switch, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=lan", "--no-ping",
            "--dhcp-authoritative", "--leasefile-ro", $"--dhcp-range={address},{address},2m", "--dhcp-option=option:T1,15",
        ],
        Path.Combine(lan.Directory, $"dhcp-{address}.log"));

    private static async Task ReachedAsync(ProtectedCluster cluster, LanNode node, string address)
    {
        LanNode asked = cluster.C;
        await Until.SeenAsync(_boot, $"the VM has {address} on {node.Name}", async () =>
            await asked.VmsAsync() is var vms && vms is [VmSummary vm] && (vm.Node, vm.Address) == (node.Name, address)
                ? null
                : string.Join(", ", vms));
        Assert.Contains($"{address} (learnt)", (await asked.KctlAsync("get", "vms")).Stdout, StringComparison.Ordinal);
        await Until.SeenAsync(_boot, "the address counts as a lease", async () =>
            (await node.VmAsync(Vm)).Nics[0] is { LearntByDhcp: not true } nic ? nic.ToString() : null);
        string[] ssh =
        [
            "netns", "exec", asked.Namespace, "env", $"PATH={cluster.Lan.Directory}", $"KCORE_SOCKET={asked.Socket}",
            Binaries.Ctl, "ssh", Vm, "--user", "debian", "--", "sync; hostname",
        ];
        await Until.SeenAsync(_boot, "ssh reaches the guest", async () =>
            await Command.RunAsync("ip", ssh, limit: _boot) is { Stdout: not $"{Vm}\n" } failed ? failed.ToString() : null);
    }
}
