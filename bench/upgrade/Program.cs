using System.Globalization;
using Kcore.Bench.Upgrade;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

// Upgrades clusters of released versions node by node, while guests and VMs answer pings and clients allocate addresses.
const string Usage = "./dev bench upgrade [--from COMMIT,...] [--order leader-last,leader-first]";
string[] releases = ["6859027", "ad5b5cc", "d4ee113", "18e2f6a"];
string[] orders = ["leader-last", "leader-first"];
for (int i = 0; i < args.Length; i += 2)
{
    switch (args[i])
    {
        case "--from" when i + 1 < args.Length:
            releases = args[i + 1].Split(',');
            break;
        case "--order" when i + 1 < args.Length && args[i + 1].Split(',') is var wanted && wanted.All(o => o is "leader-last" or "leader-first"):
            orders = wanted;
            break;
        default:
            Console.Error.WriteLine($"unknown: {string.Join(' ', args[i..])}\n\n{Usage}");
            return 2;
    }
}

string root = AppContext.BaseDirectory;
while (!File.Exists(Path.Combine(root, "bench", "upgrade", "release")))
{
    root = Path.GetDirectoryName(root) ?? throw new InvalidOperationException("bench/upgrade/release is not above the program");
}

int wrong = 0;
foreach (string from in releases)
{
    string release = (await Command.RunAsync(Path.Combine(root, "bench", "upgrade", "release"), [from], limit: TimeSpan.FromMinutes(20))).OrThrow().Stdout.Trim();
    foreach (string order in orders)
    {
        wrong += await Run($"{from} to this build, {order}", () => RollingUpgrade.RunAsync(release, isLeaderFirst: order == "leader-first"));
    }
}

foreach (string archive in Directory.EnumerateFiles(Path.Combine(root, "tests", "Kcore.Daemon.Tests", "Storage", "Released"), "*.tar.xz").Order(StringComparer.Ordinal))
{
    wrong += await Run($"a cluster from the stored data of {Path.GetFileName(archive).Split('.')[0]}", () => StoredCluster.RunAsync(archive));
}

return wrong == 0 ? 0 : 1;

static async Task<int> Run(string what, Func<Task<Findings>> run)
{
    Findings found;
    try
    {
        found = await run();
    }
    catch (Exception e) when (e is NotInTimeException or InvalidOperationException or CommandFailedException or NodeSilentException)
    {
        found = new Findings();
        found.Wrong.Add(e.Message);
    }

    Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{what}: {(found.Wrong.Count == 0 ? "ok" : $"{found.Wrong.Count} WRONG")}"));
    foreach (string line in found.Seen.Concat(found.Wrong.Select(w => "WRONG: " + w)))
    {
        Console.WriteLine("  " + line);
    }

    return found.Wrong.Count;
}
