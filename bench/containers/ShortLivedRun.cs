using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Containers;

/// <summary>Runs many containers that resolve a name and end, two at a time. Prints why some failed, and what is left of them on the host.</summary>
/// <param name="network">The network of Kcore. It must have one other guest.</param>
internal sealed class ShortLivedRun(SystemdHost host, string runtime, string network)
{
    /// <summary>How long the address of an ended container rests, and the resolver waits for the next guest, with a reserve.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    /// <summary>The number of different reasons to print.</summary>
    private const int ReasonsMax = 20;

    /// <summary>Prints what a container could leave behind, one item in each line, after a word that says what it is. The log of the cluster may grow.</summary>
    private const string Traces = """
        ip -o link show | cut -d: -f2 | cut -d@ -f1 | sed 's/^ */device /'
        find /run/netns /run/docker/netns -mindepth 1 2>/dev/null | sed 's/^/namespace /'
        find /run/kcore /run/kcore-docker /etc/netns/* /var/lib/kcore -path /var/lib/kcore/raft -prune -o ! -name '*-wal' ! -name '*-shm' -print 2>/dev/null | sed 's/^/file /'
        nft list ruleset 2>/dev/null | grep -oE 'kv-[0-9a-f]{8}|dnat to 10\.250\.[0-9.:]*' | sort -u | sed 's/^/rule /'
        kctl get nics | cut -d' ' -f1 | sed 's/^/NIC /'
        """;

    /// <summary>Runs one container. Prints the milliseconds that it took, or why it failed. A container that hangs must not end the measurement.</summary>
    private const string Job = """
        begun=$(date +%s%N)
        said=$(timeout 60 COMMAND /usr/bin/getent ahostsv4 TARGET 2>&1)
        code=$?
        case $code$said in
          0*STREAM*) echo $((($(date +%s%N) - begun) / 1000000)) ;;
          *) echo "exit code $code: $said" | tr '\n' ' ' | cut -c1-500 ;;
        esac
        """;

    /// <param name="command">Runs a container. The program in the container has to follow.</param>
    /// <param name="target">The name of a guest, which each container resolves immediately.</param>
    /// <returns>The number of problems.</returns>
    public async Task<int> RunAsync(string command, string target, int count)
    {
        string[] before = [];
        await Until.SeenAsync(Timeout, "the containers of the first part are gone", async () =>
            (before = await TracesAsync()).FirstOrDefault(t => t.StartsWith("rule", StringComparison.Ordinal) || t.Contains("/dns/", StringComparison.Ordinal))
                ?? (await UsedAsync() > 1 ? "their addresses rest" : null));

        long begun = Stopwatch.GetTimestamp();
        string job = Job.Replace("COMMAND", command, StringComparison.Ordinal).Replace("TARGET", target, StringComparison.Ordinal);
        string[] results = Lines((await SaidAsync($"seq {count} | xargs -P 2 -n 1 sh -c \"$JOB\"", $"JOB={job}")).OrThrow());
        TimeSpan took = Stopwatch.GetElapsedTime(begun);

        Samples times = new();
        List<string> failures = [];
        foreach (string result in results)
        {
            if (int.TryParse(result, CultureInfo.InvariantCulture, out int milliseconds))
            {
                times.Add(milliseconds);
            }
            else
            {
                failures.Add(result);
            }
        }

        string version = (await SaidAsync($"{runtime} --version")).Stdout.Trim();
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture, $"{count} short-lived containers with {version} in {took.TotalSeconds:0} s, milliseconds from start to end; median, 99th percentile, maximum"));
        PluginRun.Show("Kcore", times);
        Console.WriteLine($"  failed: {count - times.Count}");
        foreach (IGrouping<string, string> same in failures.GroupBy(f => f, StringComparer.Ordinal).OrderByDescending(g => g.Count()).Take(ReasonsMax))
        {
            Console.WriteLine($"    {same.Count()} times: {same.Key}");
        }

        string[] left = [];
        long addresses = 0;
        try
        {
            await Until.SeenAsync(Timeout, "nothing is left", async () =>
            {
                left = [.. (await TracesAsync()).Except(before, StringComparer.Ordinal)];
                addresses = await UsedAsync() - 1;
                return left.Length + addresses > 0 ? "something is left" : null;
            });
        }
        catch (NotInTimeException)
        {
            // The summary shows it.
        }

        string[] kinds = ["device", "namespace", "file", "rule", "NIC"];
        Console.WriteLine($"  left behind: {addresses} addresses, {string.Join(", ", kinds.Select(k => $"{left.Count(l => l.StartsWith(k, StringComparison.Ordinal))} {k}s"))}");
        Array.ForEach(left, l => Console.WriteLine($"    {l}"));
        return times.Count == count && left.Length + addresses == 0 ? 0 : 1;
    }

    private async Task<string[]> TracesAsync() => Lines((await SaidAsync(Traces)).OrThrow());

    private static string[] Lines(CommandResult result) => result.Stdout.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns the number of addresses that are in use or rest after their use.</summary>
    private async Task<long> UsedAsync() =>
        JsonSerializer.Deserialize(await host.RunAsync("kctl", "get", "ips", "--network", network, "-o", "json"), ApiJson.Default.NetworkAddresses) is { } all ? all.Size - all.Free : 0;

    // podman needs a working directory of the host itself.
    private Task<CommandResult> SaidAsync(string script, params string[] variables) =>
        host.TryAsync(["env", "--chdir=/", .. variables, "sh", "-c", script], TimeSpan.FromHours(1));
}
