using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

// Changes the names of guests while a guest asks for names all the time. Reports wrong answers, and how long a new name takes to resolve on all nodes.
const string Network = "names";
const string Gateway = "10.94.0.1";
const int QueriesPerSecond = 100;
TimeSpan timeout = TimeSpan.FromSeconds(1);

int changes = args is [] ? 1000 : int.Parse(args[0], CultureInfo.InvariantCulture);
await using NodeLan lan = await NodeLan.CreateAsync(3);
foreach (LanNode node in lan.Nodes)
{
    node.Start();
}

await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
(await lan.Nodes[0].KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", $"{Gateway}/20", "--wait")).OrThrow();
List<Guest> askers = [];
foreach (LanNode node in lan.Nodes)
{
    askers.Add(await lan.AttachAsync(node, Network, $"ask-{node.Name}"));
}

// No address is given twice, so each name has only one right answer.
ConcurrentDictionary<string, string> addresses = new(askers.Select(a => KeyValuePair.Create(a.Name, a.Address)), StringComparer.Ordinal);
foreach (Guest asker in askers)
{
    await Until.SeenAsync($"{asker.Name} finds all others", async () =>
        (await Task.WhenAll(askers.Select(other => AskAsync(asker, other.Name)))).Contains(null) ? "not yet" : null);
}

using CancellationTokenSource stop = new();
Task<(int Asked, int Wrong, int Missing)> asking = AskAllTheTimeAsync();
Samples resolved = new();
long begun = Stopwatch.GetTimestamp();
for (int i = 0; i < changes / 2; i++)
{
    string name = string.Create(CultureInfo.InvariantCulture, $"guest-{i}");
    LanNode node = lan.Nodes[i % lan.Nodes.Count];
    NicInfo nic = (await node.KctlAsync("attach", "nic", name, "--network", Network, "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);
    long attached = Stopwatch.GetTimestamp();
    addresses[name] = nic.Address!.Split('/')[0];
    while ((await Task.WhenAll(askers.Select(a => AskAsync(a, name)))).Any(said => said != addresses[name]) && Stopwatch.GetElapsedTime(attached) < TimeSpan.FromSeconds(10))
    {
        await Task.Delay(1);
    }

    resolved.Add(Stopwatch.GetElapsedTime(attached).TotalMilliseconds);
    (await node.KctlAsync("detach", "nic", name, "--network", Network)).OrThrow();
}

await stop.CancelAsync();
(int asked, int wrong, int missing) = await asking;
Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{changes} changes of names in {Stopwatch.GetElapsedTime(begun).TotalSeconds:0} s, {asked} queries meanwhile: {wrong} wrong answers, {missing} existing names not found"));
Console.WriteLine($"from the answer of kctl attach until the name resolves on all {lan.Nodes.Count} nodes: {resolved.Text("0")} ms, 99 of 100 within {resolved.At(0.99).ToString("0", CultureInfo.InvariantCulture)} ms");
return wrong + missing == 0 ? 0 : 1;

Task<string?> AskAsync(Guest asker, string name) => DnsMessage.AskAsync(asker.Namespace, Gateway, $"{name}.{Network}.kcore.internal", ProtocolType.Udp, timeout);

// Asks for the guests that stay, and for one that comes and goes. That one may be unknown, but may not have a wrong address.
async Task<(int Asked, int Wrong, int Missing)> AskAllTheTimeAsync()
{
    List<Task<(bool Wrong, bool Missing)>> answers = [];
    var random = new Random(1);
    using PeriodicTimer tick = new(TimeSpan.FromSeconds(1) / QueriesPerSecond);
    while (!stop.IsCancellationRequested && await tick.WaitForNextTickAsync())
    {
        answers.Add(CheckAsync(askers[answers.Count % askers.Count], addresses.Keys.ElementAt(random.Next(addresses.Count))));
    }

    (bool Wrong, bool Missing)[] all = await Task.WhenAll(answers);
    return (all.Length, all.Count(a => a.Wrong), all.Count(a => a.Missing));
}

async Task<(bool Wrong, bool Missing)> CheckAsync(Guest asker, string name)
{
    string? said = await AskAsync(asker, name);
    return (said is not null && said != addresses[name], said is null && askers.Any(a => a.Name == name));
}
