using System.Globalization;
using Kcore.Bench.Upgrade;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

// Upgrades clusters of released versions node by node, while guests and VMs answer pings and clients allocate addresses.
const string Usage = "./dev bench upgrade [--from COMMIT,...] [--order leader-last,leader-first]";

// The last release.
string[] releases = ["8febbfe"];
string[] orders = ["leader-last", "leader-first"];
for (int i = 0; i < args.Length; i += 2)
{
    string[] wanted = i + 1 < args.Length ? args[i + 1].Split(',') : [""];
    switch (args[i])
    {
        case "--from" when wanted is not [""]:
            releases = wanted;
            break;
        case "--order" when wanted.All(orders.Contains):
            orders = wanted;
            break;
        default:
            Console.Error.WriteLine($"unknown: {string.Join(' ', args[i..])}\n\n{Usage}");
            return 2;
    }
}

string root = Repository.Root;
int wrong = 0;
foreach (string from in releases)
{
    string release = await BuildAsync(from);
    foreach (string order in orders)
    {
        wrong += await Run($"{from} to this build, {order}", () => RollingUpgrade.RunAsync(release, isLeaderFirst: order == "leader-first"));
    }
}

foreach (string archive in Directory.EnumerateFiles(Path.Combine(root, "tests", "Kcore.Daemon.Tests", "Persistence", "Released"), "*.tar.xz").Order(StringComparer.Ordinal))
{
    wrong += await Run($"a cluster from the stored data of {Path.GetFileName(archive).Split('.')[0]}", () => StoredCluster.RunAsync(archive));
}

return wrong == 0 ? 0 : 1;

async Task<string> BuildAsync(string commit) =>
    (await Command.RunAsync(Path.Combine(root, "bench", "upgrade", "release"), [commit], limit: TimeSpan.FromMinutes(20))).OrThrow().Stdout.Trim();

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
