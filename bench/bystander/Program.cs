using System.Net;
using System.Security.Cryptography;
using Kcore.Bench.Bystander;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

// Measures what a large cluster costs one real daemon. All other nodes are simulated in this process.
Options options = ProgramArguments.Read(args, "Measures one real daemon among simulated nodes.", line => new Options(line));
await using NodeLan lan = await NodeLan.CreateAsync(1);
await using Interruption interruption = new(lan);
LanNode node = lan.Nodes[0];

// One namespace stands for all simulated hosts. Its kernel answers ARP and pings for their addresses.
string hosts = await lan.AddHostAsync("hosts", 2);
await Command.OutputAsync("ip", "-n", hosts, "route", "add", "local", SimulatedHost.Range, "dev", "lo");
await Command.OutputAsync("ip", "-n", node.Namespace, "address", "add", $"{node.Address}/16", "dev", "eth0");
await Command.OutputAsync("ip", "-n", node.Namespace, "address", "delete", $"{node.Address}/24", "dev", "eth0");

byte[] key = RandomNumberGenerator.GetBytes(32);
await using var cluster = new SimulatedCluster(options, hosts, IPAddress.Parse(node.Address), key);
try
{
    await await Task.WhenAny(new Course(options, lan, cluster).RunAsync(key), cluster.Failure);
}
catch (Exception e) when (e is not OutOfMemoryException)
{
    Console.WriteLine($"{e}\nThe last lines of the daemon's log:\n{node.LogTail(30)}");
    Goal.Check("the run is complete", isReached: false);
}
