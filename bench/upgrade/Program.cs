using System.Globalization;
using Kcore.Bench.Upgrade;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

// Upgrades clusters of released versions node by node, while guests and VMs answer pings and clients allocate addresses.
// 'protection' runs only the part that checks the flushes of a protected VM after an upgrade.
const string Usage = """
    ./dev bench upgrade [--from COMMIT,...] [--order leader-last,leader-first]
    ./dev bench upgrade protection [--old DIRECTORY] [--end stop,kill] [--owner first,last]
    """;

// The last version whose replicas do not get the flushes of the guest.
const string WithoutFlushes = "18e2f6a";
string[] releases = ["6859027", "ad5b5cc", "d4ee113", WithoutFlushes, "b4e8cc8", "d423c01", "8febbfe"];
string[] orders = ["leader-last", "leader-first"], ends = ["stop", "kill"], owners = ["first", "last"];
string? old = null;
bool isOnlyProtection = args is ["protection", ..];
for (int i = isOnlyProtection ? 1 : 0; i < args.Length; i += 2)
{
    string[] wanted = i + 1 < args.Length ? args[i + 1].Split(',') : [""];
    switch (args[i])
    {
        case "--from" when !isOnlyProtection && wanted is not [""]:
            releases = wanted;
            break;
        case "--order" when !isOnlyProtection && wanted.All(orders.Contains):
            orders = wanted;
            break;
        case "--old" when isOnlyProtection && wanted is not [""] && File.Exists(Path.Combine(args[i + 1], "kcored")):
            old = Path.GetFullPath(Path.Combine(args[i + 1], "kcored"));
            break;
        case "--end" when isOnlyProtection && wanted.All(ends.Contains):
            ends = wanted;
            break;
        case "--owner" when isOnlyProtection && wanted.All(owners.Contains):
            owners = wanted;
            break;
        default:
            Console.Error.WriteLine($"unknown: {string.Join(' ', args[i..])}\n\n{Usage}");
            return 2;
    }
}

string root = Repository.Root;
int wrong = 0;
if (releases.Contains(WithoutFlushes))
{
    old ??= await BuildAsync(WithoutFlushes);
    foreach ((string end, string owner) in ends.SelectMany(e => owners.Select(o => (e, o))))
    {
        wrong += await Run(
            $"flushes of a protected VM of {WithoutFlushes}, --end {end} --owner {owner}",
            () => FlushGuarantee.RunAsync(old, isKilled: end == "kill", isOwnerFirst: owner == "first"));
    }
}

if (isOnlyProtection)
{
    return wrong == 0 ? 0 : 1;
}

foreach (string from in releases)
{
    string release = await BuildAsync(from);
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
