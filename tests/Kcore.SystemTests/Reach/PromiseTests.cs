using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Seeing;
using Kcore.TestKit;

namespace Kcore.SystemTests.Reach;

/// <summary>
/// Compares who can reach whom in random clusters with the <see cref="Promise"/>. <c>KCORE_REACH_FIRST</c> and <c>KCORE_REACH_SEEDS</c>
/// choose other seeds, and <c>KCORE_REACH_TRACES</c> the number of connections in each that are also traced.
/// </summary>
public sealed class PromiseTests(ITestOutputHelper output)
{
    /// <summary>A node takes part in at most 16 traces.</summary>
    private const int ParallelTraces = 12;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(Setting("FIRST", 1), Setting("SEEDS", 3))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Packets_and_traces_reach_exactly_what_the_manual_promises(int seed)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go") && File.Exists("/usr/lib/cni/bridge"), "needs wireguard-go and the CNI plugins");
        Layout layout = new(seed);
        output.WriteLine(layout.ToString());
        await OwnLan.OnAsync(layout.Hosts.Length, output, async lan =>
        {
            await using Office office = new(lan, layout);
            await office.BuildAsync();
            using Packets packets = new(office, layout);
            packets.Listen();
            (int Number, Attempt Attempt)[] attempts = [.. Attempt.All(layout).Index()];
            await CompareAsync(new Promise(layout), packets, attempts);
            await TraceAsync(office, packets, Sample([.. attempts.Where(a => IsTraceable(a.Attempt, layout))], seed));
        });
    }

    private async Task CompareAsync(Promise promise, Packets packets, (int Number, Attempt Attempt)[] attempts)
    {
        ILookup<bool?, (int Number, Attempt Attempt)> promised = attempts.ToLookup(a => promise.Reaches(a.Attempt));
        output.WriteLine($"{promised[true].Count()} must arrive, {promised[false].Count()} must not, {promised[null].Count()} may");
        await packets.SendAsync(attempts);
        AssertNoLeak();
        await Until.SeenAsync("all promised connections work", async () =>
        {
            (int Number, Attempt Attempt)[] missing = [.. promised[true].Where(a => !packets.HasArrived(a.Number, a.Attempt))];
            await (missing.Length == 0 ? Task.CompletedTask : packets.SendAsync(missing));
            return missing.Length == 0 ? null : Lines(missing.Select(a => a.Attempt));
        });

        // All ways are known to work now, so only a rule can stop a packet.
        await packets.SendAsync([.. promised[false], .. promised[null]]);
        AssertNoLeak();

        void AssertNoLeak()
        {
            Attempt[] leaks = [.. promised[false].Where(a => packets.HasArrived(a.Number, a.Attempt)).Select(a => a.Attempt)];
            Assert.True(leaks.Length == 0, $"These packets have arrived:{Lines(leaks)}");
        }
    }

    private async Task TraceAsync(Office office, Packets packets, (int Number, Attempt Attempt)[] attempts)
    {
        ConcurrentQueue<string> disagreements = [];
        await Parallel.ForEachAsync(attempts, new ParallelOptions { MaxDegreeOfParallelism = ParallelTraces }, async (each, _) =>
        {
            (int number, Attempt attempt) = each;
            IPAddress address = packets.AddressOf(attempt);
            bool isIpv6 = address.AddressFamily == AddressFamily.InterNetworkV6;
            string target = attempt.To is Target.Guest guest ? NameOf(guest.Machine) : address.ToString();
            string words = string.Create(
                CultureInfo.InvariantCulture, $"{NameOf(attempt.From)} {target}:{attempt.To.Port}{(isIpv6 ? " --ipv6" : "")}");
            using TraceBench bench = new(office.Nodes[number % office.Nodes.Count], output);
            TraceReport report = await bench.TraceAsync(words);
            bool connects = packets.HasArrived(number, attempt);
            if (connects == (report.Verdict.Result == TraceStep.Failed))
            {
                disagreements.Enqueue(
                    $"{attempt} {(connects ? "connects" : "fails")}, but kctl trace {words} says:\n{TraceBench.Text(report)}");
            }
        });
        output.WriteLine($"{attempts.Length} traces");
        Assert.True(disagreements.IsEmpty, Lines(disagreements));

        string NameOf(Machine machine) => HasName(machine) ? machine.Name : office[machine].Address.ToString();
    }

    /// <summary>
    /// A trace has one end in the cluster, and sends its own addresses and ports. It cannot decide UDP, because the services are silent.
    /// The probes of a machine outside enter at the host of the target, by the NIC of the route to that machine.
    /// </summary>
    private static bool IsTraceable(Attempt attempt, Layout layout)
    {
        Machine from = attempt.From;
        bool hasRoute = from.Name != Machine.Stranger || layout.SecondNic != SecondNic.WithoutAddress;
        bool isOutside = !HasName(from) && !from.IsIn(NetworkKind.Routed);
        return attempt.Forged is null && !Ports.IsUdp(attempt.To.Port) && hasRoute && attempt.To switch
        {
            Target.Guest { Machine: var to } => !isOutside || (HasName(to) && from.Host == to.Host),
            Target.Forwarded to => from.Name != Machine.Stranger || to.Host == from.Host,
            Target.Node to => from.Name != Machine.Stranger || to.Number == from.Host,
            Target.Nas { Port: Ports.Privileged } => false,
            _ => !isOutside,
        };
    }

    /// <summary>Kcore knows no names of pods, and the address of a guest in the LAN only some time after its first packet.</summary>
    private static bool HasName(Machine machine) => machine.IsIn(NetworkKind.Vxlan) || machine.IsIn(NetworkKind.Nat);

    private static T[] Sample<T>(T[] all, int seed)
    {
        new Random(seed).Shuffle(all);
        return [.. all.Take(Setting("TRACES", 36))];
    }

    private static string Lines<T>(IEnumerable<T> items) => string.Concat(items.Select(item => $"\n  {item}"));

    private static int Setting(string name, int usual) =>
        int.TryParse(Environment.GetEnvironmentVariable($"KCORE_REACH_{name}"), CultureInfo.InvariantCulture, out int value)
            ? value
            : usual;
}
