using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Containers;

/// <summary>
/// Runs containers with podman or Docker on one of three booted hosts with the package. First starts containers on a network of Kcore and on bridge networks of the runtime, in
/// turns. Then runs many short-lived containers (<see cref="ShortLivedRun"/>).
/// </summary>
internal sealed class RuntimeRun(SystemdHost host, string runtime)
{
    private const string Network = "private", Target = "target";

    private string Image => runtime == "podman" ? "box" : "web";

    private string Ours => runtime == "podman" ? "kcore" : Network;

    /// <summary>The networks to compare. In the one that a user creates with Docker, containers find each other by name, as in a network of Kcore.</summary>
    private (string Label, string Name)[] Networks => runtime == "podman"
        ? [("Kcore", Ours), ("own bridge", "podman")]
        : [("Kcore", Ours), ("own bridge", "own"), ("no names", "bridge")];

    /// <returns>The number of problems.</returns>
    public static async Task<int> RunAsync(string runtime, int containers, int shortLived)
    {
        if (SystemdLan.WhyNot() is { } reason)
        {
            Console.Error.WriteLine(reason);
            return 1;
        }

        await BuildPackageAsync();
        var cluster = new Cluster(runtime == "podman" ? DebianRelease.Trixie : DebianRelease.Bookworm);
        await cluster.ReadyAsync();
        try
        {
            await cluster.AgreeAsync(TimeSpan.FromMinutes(1));
            var run = new RuntimeRun(cluster.Hosts[0], runtime);
            await run.PrepareAsync(cluster.Hosts[1]);
            if (containers > 0)
            {
                await run.CompareAsync(containers);
            }

            return shortLived > 0 ? await new ShortLivedRun(cluster.Hosts[0], runtime, Network).RunAsync(run.RunOn(run.Ours, "--rm"), Target, shortLived) : 0;
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    private static async Task BuildPackageAsync()
    {
        if (Environment.GetEnvironmentVariable(PackageFile.Variable) is { Length: > 0 })
        {
            return;
        }

        (await Command.RunAsync(Path.Combine(Repository.Root, "packaging/build-deb"), [], limit: TimeSpan.FromMinutes(5))).OrThrow();
    }

    private async Task PrepareAsync(SystemdHost other)
    {
        await host.RunAsync("kctl", "create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.250.0.1/24", "--wait");
        await other.RunAsync("ip", "netns", "add", Target);
        await other.RunAsync("kctl", "attach", "nic", Target, "--network", Network, "--netns", Target);
        if (runtime == "podman")
        {
            await PodmanOnHost.PrepareAsync(host, $"podman network create --driver kcore --opt network={Network} {Ours}");
        }
        else
        {
            await DockerOnHost.StartAsync(host);
            await host.RunAsync(runtime, "network", "create", "-d", "kcore", "--ipam-driver", "kcore", "--subnet", "10.250.0.0/24", Ours);
            await host.RunAsync(runtime, "network", "create", "own");
        }
    }

    /// <summary>Measures the time until the command that starts a container in the background returns.</summary>
    private async Task CompareAsync(int containers)
    {
        var samples = Networks.ToDictionary(n => n.Name, _ => new Samples(), StringComparer.Ordinal);

        // The first container on each network also creates what all of them share, so it does not count.
        for (int i = 0; i <= containers; i++)
        {
            foreach ((_, string network) in Networks)
            {
                double time = (await SaidAsync($"{RunOn(network, "--detach")} /usr/bin/sleep 10000")).OrThrow().Elapsed.TotalMilliseconds;
                if (i > 0)
                {
                    samples[network].Add(time);
                }
            }
        }

        string version = (await SaidAsync($"{runtime} --version")).Stdout.Trim();
        Console.WriteLine($"{containers} containers with {version} on each network, milliseconds for each start; median, 99th percentile, maximum");
        foreach ((string label, string network) in Networks)
        {
            PluginRun.Show(label, samples[network]);
        }

        (await SaidAsync($"{runtime} ps --quiet | xargs {runtime} rm --force {(runtime == "podman" ? "--time 0" : "")}")).OrThrow();
    }

    /// <summary>The command that runs a container. The program in the container has to follow.</summary>
    private string RunOn(string network, string options) => $"{runtime} run {options} --network {network} --volume /usr:/usr:ro {Image}";

    // podman needs a working directory of the host itself.
    private Task<CommandResult> SaidAsync(string script) => host.TryAsync(["env", "--chdir=/", "sh", "-c", script], TimeSpan.FromHours(1));

    private sealed class Cluster(DebianRelease release) : InstalledCluster
    {
        private protected override DebianRelease Release => release;
    }
}
