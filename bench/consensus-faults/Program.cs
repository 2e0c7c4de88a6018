using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

// Injects faults into real daemons while clients attach and detach NICs. Both checkers verify the answers that clients
// received, and the state of the hosts is compared with the log.
const int PhaseOperations = 250;
const int Clients = 12;
var (operations, sizes, seed, swaps) = ProgramArguments.Read(args, "Attaches and detaches NICs under faults.", line => (
    line.Number("--operations", 10_000, "Operations of all clusters together"),
    line.List("--nodes", "3,5", "Cluster sizes", ProgramArguments.Between(3, 9)),
    line.Number("--seed", 1, "Seed of the faults", least: int.MinValue),
    line.Value("--swap", "no", "With yes, stop a voter permanently at the end", ProgramArguments.OneOf("yes", "no")) is "yes"));
if (swaps && sizes.Contains(3))
{
    Console.Error.WriteLine("--swap needs a node that does not vote: 4 or more, 7 for five voters");
    return 2;
}

int wrong = 0;
if (SmallDisk.NotSlowBecause is { } reason)
{
    // The release check recognizes this line.
    Console.WriteLine($"  skipped the fault SlowDisk: {reason}");
}

foreach (int nodes in sizes)
{
    var random = new Random(seed);
    int goal = operations / sizes.Length, done = 0, granted = 0, late = 0, released = 0, phases = 0;
    long begun = Stopwatch.GetTimestamp();
    Dictionary<Fault, int> happened = [];
    await using NodeLan lan = await NodeLan.CreateAsync(nodes);
    await using SmallDisks disks = await SmallDisks.MountAsync(lan);
    foreach (LanNode node in lan.Nodes)
    {
        node.Start();
    }

    await FaultCourse.VotersAsync(lan, nodes >= 7 ? 5 : 3);
    await using var course = new FaultCourse(lan, disks.Disks, random, text => Console.Error.WriteLine($"{nodes} nodes, {done} operations: {text}"));
    while (done < goal)
    {
        Fault[] faults = [.. FaultCourse.Possible];
        random.Shuffle(faults);
        faults = faults[..2];
        try
        {
            Count(await course.RunAsync(faults, TimeSpan.FromSeconds(2 + (random.NextDouble() * 3)), Clients, Math.Min(PhaseOperations, goal - done)));
        }
        catch (Exception e) when (e is TimeoutException or NotInTimeException)
        {
            Console.WriteLine($"{nodes} nodes, phase {phases + 1}, seed {seed}: the cluster has not recovered in time: {e}");
            Console.WriteLine(string.Join('\n', lan.Nodes.Select(node => $"--- {node.Name}\n{node.LogTail(40)}")));
            return 1;
        }

        foreach (Fault fault in faults)
        {
            happened[fault] = happened.GetValueOrDefault(fault) + 1;
        }
    }

    if (swaps)
    {
        SwapReport swap = await course.SwapAsync(Clients, PhaseOperations);
        foreach (PhaseReport report in swap.Phases)
        {
            Count(report);
        }

        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{nodes} nodes: voter {swap.Gone} was stopped for good, {swap.Successor} voted in its place after {swap.After.TotalSeconds:0} s; {swap.Phases.Sum(p => p.Operations)} operations meanwhile and after its return"));
    }

    Console.WriteLine(string.Create(
        CultureInfo.InvariantCulture,
        $"{nodes} nodes: {done} operations in {phases} phases and {Stopwatch.GetElapsedTime(begun).TotalSeconds:0} s; {granted} addresses, {late} of them known only after the faults, {released} released; faults: {string.Join(", ", happened.Select(h => $"{h.Key} × {h.Value}"))}; seed {seed}"));

    void Count(PhaseReport report)
    {
        done += report.Operations;
        granted += report.Granted;
        late += report.Late;
        released += report.Released;
        phases++;
        foreach (string violation in report.Violations)
        {
            wrong++;
            Console.WriteLine($"VIOLATION ({nodes} nodes, phase {phases}, seed {seed}): {violation}");
        }
    }
}

Console.WriteLine(wrong == 0 ? "no duplicate, no answer out of order, no lease without a NIC, no NIC without a lease" : $"{wrong} violations");
return wrong == 0 ? 0 : 1;
