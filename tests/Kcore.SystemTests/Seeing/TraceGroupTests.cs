using System.Net;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Seeing;

public sealed class TraceGroupTests(ITestOutputHelper output)
{
    private const int Seed = 7, Rounds = 4, PairsPerRound = 8;

    private static readonly int[] Ports = [80, 443, 5432];
    private static readonly string[] Groups = ["red", "green", "blue"];

    [Fact]
    public Task For_random_firewall_groups_the_verdict_is_that_of_a_real_connection() => OwnLan.OnAsync(2, output, async lan =>
    {
        lan.Nodes.ToList().ForEach(node => node.Start());
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        using TraceBench bench = new(lan.Nodes[0], output);
        await bench.RunAsync("create network one --type vxlan --gateway-ip 10.91.0.1 --ipv6 --wait");
        await bench.RunAsync("create network two --type vxlan --gateway-ip 10.92.0.1 --ipv6 --wait");
        List<Guest> guests = [];
        for (int number = 0; number < 4; number++)
        {
            guests.Add(await lan.AttachAsync(lan.Nodes[number % 2], number < 2 ? "one" : "two", $"guest{number}"));
            Array.ForEach(Ports, port => bench.Listen(guests[^1].Namespace, port));
        }

        Random random = new(Seed);
        List<bool> results = [];
        for (int round = 0; round < Rounds; round++)
        {
            foreach (string group in Groups)
            {
                await bench.RunAsync(GroupCommand(group, guests, random));
            }

            await NodeLan.SettledAsync(lan.Nodes);
            results.AddRange(
                await Task.WhenAll(Enumerable.Range(0, PairsPerRound).Select(_ => CompareAsync(bench, guests, random)).ToArray()));
            await Task.WhenAll(Groups.Select(group => bench.RunAsync($"delete group {group}")));
        }

        output.WriteLine($"{results.Count(works => works)} of {results.Count} connections work");
        Assert.Equal([false, true], results.Distinct().Order());
    });

    private string GroupCommand(string group, List<Guest> guests, Random random)
    {
        string[] others = [.. Groups, "any", "10.91.0.0/24", .. guests.Select(guest => guest.Address)];
        string[] ports = ["", ":80", ":80,443", ":400-6000", ":5432/udp"];
        string command =
            $"create group {group} --member {Any(guests).Name} --member {Any(guests).Name}{Rules("--allow")}{Rules("--outgoing")}";
        output.WriteLine(command);
        return command;

        T Any<T>(IReadOnlyList<T> all) => all[random.Next(all.Count)];

        string Rules(string option) =>
            string.Concat(Enumerable.Range(0, random.Next(4)).Select(_ => $" {option} {Any(others)}{Any(ports)}"));
    }

    private static async Task<bool> CompareAsync(TraceBench bench, List<Guest> guests, Random random)
    {
        Guest[] pair = [.. guests.OrderBy(_ => random.Next())];
        (Guest from, Guest to, int port) = (pair[0], pair[1], Ports[random.Next(Ports.Length)]);
        IPAddress address = IPAddress.Parse(random.Next(2) == 0 ? to.Address : to.Nic.Ipv6Address!.Split('/')[0]);

        bool connects = await TraceBench.ConnectsAsync(from.Namespace, address, port);
        TraceReport report = await bench.TraceAsync($"{from.Name} {new IPEndPoint(address, port)}");

        // A refusal must name the groups, and an admission must name its rule.
        string text = TraceBench.Text(report);
        Assert.True(
            connects ? report.Verdict.Result == TraceStep.Ok : report.Verdict is { Name: "groups", Result: TraceStep.Failed }, text);
        Assert.DoesNotContain(" needs no ", text, StringComparison.Ordinal);
        return connects;
    }
}
