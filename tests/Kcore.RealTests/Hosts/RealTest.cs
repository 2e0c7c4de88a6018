namespace Kcore.RealTests.Hosts;

/// <summary>A test on the shared hosts. What it creates is removed afterwards, also if it fails.</summary>
[Collection(RealCluster.Name)]
public abstract class RealTest(RealCluster cluster, ITestOutputHelper output) : IAsyncLifetime
{
    private readonly Stack<(RealHost Host, string Script)> _undo = [];

    private protected RealCluster Cluster => cluster;

    private protected ITestOutputHelper Output => output;

    /// <summary>Debian 12, with the disks of its VMs on btrfs. It has the image <c>tiny</c>.</summary>
    private protected RealHost H1 => cluster.Hosts[0];

    /// <summary>Debian 13.</summary>
    private protected RealHost H2 => cluster.Hosts[1];

    /// <summary>Debian 13. It is also the router of VLANs and the server for NFS.</summary>
    private protected RealHost H3 => cluster.Hosts[2];

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        // The journals are only useful after a failure, but xunit does not tell a test how it ended.
        foreach (RealHost host in _undo.Select(step => step.Host).Distinct())
        {
            output.WriteLine((await host.TryAsync("journalctl --quiet --lines 40 --unit 'kcore*'")).Stdout);
        }

        while (_undo.TryPop(out (RealHost Host, string Script) step))
        {
            if (await step.Host.TryAsync($"set +e\n{step.Script}") is { ExitCode: not 0 } failed)
            {
                output.WriteLine((failed with { Line = step.Script }).ToString());
            }
        }

        await cluster.ThrowIfCrashedAsync();
    }

    /// <summary>Runs <paramref name="script"/> now, and <paramref name="undo"/> after the test.</summary>
    private protected Task<string> ChangeAsync(RealHost host, string script, string undo)
    {
        _undo.Push((host, undo));
        return host.RunAsync(script);
    }

    /// <summary>Creates a network.</summary>
    /// <returns>What the command printed, including its warnings.</returns>
    private protected Task<string> CreateNetworkAsync(RealHost host, string name, string options) =>
        ChangeAsync(host, $"kctl create network {name} {options} --wait 2>&1", $"kctl delete network {name}");

    /// <summary>Creates a network namespace with a NIC. Both have the name <paramref name="name"/>.</summary>
    /// <returns>The address of the guest.</returns>
    private protected Task<string> CreateGuestAsync(RealHost host, string name, string network) => ChangeAsync(
        host,
        $"ip netns add {name}; kctl attach nic {name} --network {network} --netns {name} -o json | jq -r '.address // \"\" | split(\"/\")[0]'",
        $"kctl detach nic {name} --network {network}; ip netns delete {name}");

    /// <summary>Creates a VM on <see cref="H1"/>, and waits until its guest answers a ping.</summary>
    /// <returns>The address of the guest.</returns>
    private protected Task<string> CreateVmAsync(string name, string options = "--image tiny --cpus 1 --memory 192 --disk 1G") => ChangeAsync(
        H1,
        $"kctl create vm {name} --network private --firmware bios {options} --wait --timeout 7m -o json | jq -r .vm.address",
        $"kctl delete vm {name} --force");

    /// <summary>Waits until the tiny guest answers a request by HTTP.</summary>
    private protected static Task<string> GetAsync(RealHost from, string address, string path) =>
        from.UntilAsync($"curl --silent --show-error --fail --connect-timeout 5 --max-time 60 'http://{address}/{path}'");

    /// <summary>A shell expression for the process id of the hypervisor of a VM.</summary>
    private protected static string PidOf(string vm) => $"$(systemctl show --value --property MainPID kcore-vm-{vm})";
}
