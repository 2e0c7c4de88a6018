using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Lab;

/// <summary>A computer in the LAN of the nodes that uses the address of the cluster.</summary>
internal sealed partial record LanClient(string Namespace)
{
    public const string ClusterAddress = "10.77.0.50", HttpsPort = "8443";

    public static async Task<LanClient> AddAsync(NodeLan lan) => new(await lan.AddHostAsync("client", 100));

    /// <summary>Returns the nodes whose kernel has the address of the cluster.</summary>
    public static async Task<LanNode[]> OwnersAsync(IEnumerable<LanNode> nodes)
    {
        List<LanNode> owners = [];
        foreach (LanNode node in nodes)
        {
            if ((await Netns.ExecAsync(node.Namespace, "ip", "-o", "address", "show", "to", ClusterAddress)).OrThrow().Stdout.Length > 0)
            {
                owners.Add(node);
            }
        }

        return [.. owners];
    }

    /// <summary>Waits until the web UI answers at the address of the cluster.</summary>
    public Task<TimeSpan> GetsWebUiAsync() => GetsAsync($"https://{ClusterAddress}:{HttpsPort}/", Until.Timeout);

    public Task<TimeSpan> GetsAsync(string url, TimeSpan limit) => Until.SeenAsync(limit, $"{url} answers", async () =>
        await Netns.ExecAsync(Namespace, "curl", "-fsSk", "--noproxy", "*", "--connect-timeout", "0.5", "--max-time", "5", url) is { ExitCode: not 0 } failed
            ? failed.Stderr
            : null);

    /// <summary>Returns the number of machines that answer an ARP request for the address of the cluster.</summary>
    public async Task<int> CountOwnersAsync()
    {
        CommandResult asked = await Netns.ExecAsync(Namespace, "arping", "-b", "-c", "2", "-w", "2", "-I", "eth0", ClusterAddress);
        return Mac().Matches(asked.Stdout).Select(m => m.Value).Distinct().Count();
    }

    [GeneratedRegex(@"\[[0-9A-F:]{17}\]", RegexOptions.None, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Mac();
}
