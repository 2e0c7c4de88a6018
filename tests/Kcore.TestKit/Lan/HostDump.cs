using System.Text;
using System.Text.RegularExpressions;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Lan;

/// <summary>The output of network tools on a host. Equal texts before and after a test mean that nothing was left behind.</summary>
public static partial class HostDump
{
    private static readonly string[][] Dumps =
    [
        ["nft", "--stateless", "list", "ruleset"],
        ["ip", "-d", "link"],
        ["ip", "addr"],
        ["ip", "-4", "route", "show", "table", "all"],
        ["ip", "-6", "route", "show", "table", "all"],
        ["ip", "rule"],
        ["bridge", "fdb"],
        ["bridge", "-d", "link"],
        ["ip", "neigh", "show", "nud", "permanent"],
        ["sysctl", "-a", "--pattern", @"^net\.(ipv4|ipv6|bridge)\."],
    ];

    /// <param name="run">Runs a program on the host.</param>
    public static async Task<string> TakeAsync(Func<string[], Task<CommandResult>> run)
    {
        StringBuilder all = new();
        foreach (string[] dump in Dumps)
        {
            all.Append("# ").AppendJoin(' ', dump).Append('\n').Append((await run(dump)).Stdout);
        }

        // Remove values that change by themselves: the timers of bridges, and the key that the kernel creates when a program such as dnsmasq first uses
        // TCP Fast Open.
        return FastOpenKey().Replace(BridgeTimers().Replace(WithoutOwners(all.ToString()), "timer"), "tcp_fastopen_key");
    }

    /// <summary>Removes the owner and the flags of Kcore's tables from a listing of nft. They only show whether a daemon runs.</summary>
    public static string WithoutOwners(string listing) => TableOwner().Replace(listing, "kcore {\n");

    /// <summary>Waits until no IPv6 address is tentative. Addresses and their multicast groups appear some seconds after a new device.</summary>
    /// <inheritdoc cref="TakeAsync" path="/param"/>
    public static Task SettledAsync(Func<string[], Task<CommandResult>> run) => Until.SeenAsync(
        "no address is tentative", async () => (await run(["ip", "-6", "addr", "show", "tentative"])).Stdout is { Length: > 0 } tentative ? tentative : null);

    /// <summary>Returns null if the texts are equal, otherwise the lines that only one of them has.</summary>
    public static string? Difference(string before, string now)
    {
        if (before == now)
        {
            return null;
        }

        string[] old = before.Split('\n'), lines = now.Split('\n');
        return string.Join('\n', old.Except(lines, StringComparer.Ordinal).Select(l => "- " + l).Concat(lines.Except(old, StringComparer.Ordinal).Select(l => "+ " + l)).DefaultIfEmpty("another order"));
    }

    [GeneratedRegex(@"\w+_timer +[\d.]+", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex BridgeTimers();

    [GeneratedRegex(@"kcore \{.*\n\tflags.*\n+", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex TableOwner();

    [GeneratedRegex(@"tcp_fastopen_key = [\da-f-]+", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex FastOpenKey();
}
