using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Upgrade;

/// <summary>
/// Replaces three nodes of a released version with the current version, one after the other. Like a package manager, it
/// sends SIGTERM and then starts the new daemon.
/// </summary>
internal static class RollingUpgrade
{
    private const string Network = "private";
    private const int Clients = 4;

    /// <summary>
    /// A daemon that gets SIGTERM gives this answer to the requests that it has begun. It means
    /// that the result is unknown, and the check of the history covers such requests.
    /// </summary>
    private const string Interrupted = "kcored stops before the request is complete";

    // Less than the number of addresses in the clients' network.
    private const int Operations = 1600;
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(400);

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    /// <summary>
    /// Longest acceptable time without a new address. An election takes up to 2 s, and clients then repeat their
    /// requests.
    /// </summary>
    private static readonly TimeSpan LeaderChange = TimeSpan.FromSeconds(3);

    public static async Task<Findings> RunAsync(string released, bool isLeaderFirst)
    {
        Findings found = new();
        await using NodeLan lan = await NodeLan.CreateAsync(3);
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings { Program = released });
        }

        await FaultCourse.VotersAsync(lan, 3);
        (await lan.Nodes[0].KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.250.0.1")).OrThrow();
        List<Guest> guests = [];
        foreach (LanNode node in lan.Nodes)
        {
            guests.Add(await lan.AttachAsync(node, Network, $"guest-{node.Name}"));
        }

        RunningVms vms = await RunningVms.StartAsync(lan, Network, guests[0]);
        ProtectedVms copies = await ProtectedVms.CreateAsync(lan, Network, vms);
        List<(string Way, ContinuousPing Ping)> pings = [];
        try
        {
            foreach (Guest from in guests)
            {
                foreach (Guest to in guests.Where(g => g != from))
                {
                    string way = $"{from.Node.Name}-{to.Node.Name}";
                    pings.Add((way, await ContinuousPing.StartAsync(from.Namespace, to.Address, Path.Combine(lan.Directory, $"ping-{way}"))));
                }
            }

            foreach (TestVm vm in vms.All)
            {
                // Ping from another node.
                Guest from = guests.First(g => g.Node != vm.Node);
                pings.Add(($"{from.Node.Name}-{vm.Name}", await ContinuousPing.StartAsync(from.Namespace, vm.Address, Path.Combine(lan.Directory, $"ping-{vm.Name}"))));
            }

            await using var course = new FaultCourse(lan, [], new Random(1), Console.Error.WriteLine);
            PhaseReport phase = await course.RunWhileAsync(() => UpgradeAsync(lan, isLeaderFirst, found), Pace, Clients, Operations);
            Judge(phase, found);
            foreach ((string way, ContinuousPing ping) in pings)
            {
                PingReport report = await ping.StopAsync();
                found.Expect(report.Lost.Count == 0, $"pings {way}: {report}");
                found.Seen.Add($"pings {way}: {report.Sent} sent, {report.Lost.Count} lost");
            }
        }
        finally
        {
            foreach ((_, ContinuousPing ping) in pings)
            {
                await ping.DisposeAsync();
            }
        }

        await copies.CheckAsync(found);
        await vms.CheckAsync(guests[0], found);
        await CheckAsync(lan, guests, found);
        return found;
    }

    private static void Judge(PhaseReport phase, Findings found)
    {
        found.Seen.Add(string.Create(
            CultureInfo.InvariantCulture,
            $"{phase.Operations} attaches and detaches: {phase.Granted} addresses, {phase.Released} released, {phase.Late} addresses known only later; longest time without a new address {phase.LongestGap.TotalSeconds:0.0} s"));
        found.Wrong.AddRange(phase.Violations);
        ILookup<bool, string> refusals = phase.Refusals.ToLookup(r => r.Contains(Interrupted, StringComparison.Ordinal));
        found.Seen.AddRange(refusals[true].Select(r => $"interrupted by the end of a released daemon: {r}"));
        found.Wrong.AddRange(refusals[false].Select(r => $"refused: {r}"));
        found.Expect(phase.LongestGap <= LeaderChange, "no node got an address for longer than a change of the leader takes");
    }

    private static async Task UpgradeAsync(NodeLan lan, bool isLeaderFirst, Findings found)
    {
        string? leader = (await lan.Nodes[0].ClusterAsync()).Leader;
        LanNode[] order = [.. lan.Nodes.OrderBy(n => n.Name == leader != isLeaderFirst).ThenBy(n => n.Name, StringComparer.Ordinal)];
        for (int i = 0; i < order.Length; i++)
        {
            LanNode node = order[i];
            long begun = Stopwatch.GetTimestamp();
            int code = await node.TerminateAsync();
            TimeSpan ended = Stopwatch.GetElapsedTime(begun);
            found.Expect(code == 0, $"the released kcored on {node.Name} ended with {code}:\n{node.LogTail(20)}");
            node.Start(new DaemonSettings());
            await node.AnswersAsync(Timeout);
            TimeSpan answered = Stopwatch.GetElapsedTime(begun);
            await FaultCourse.VotersAsync(lan, 3);
            found.Seen.Add(string.Create(
                CultureInfo.InvariantCulture, $"{node.Name}{(node.Name == leader ? " (leader)" : "")}: ended after {ended.TotalSeconds:0.0} s, answers after {answered.TotalSeconds:0.0} s, all voters ok after {Stopwatch.GetElapsedTime(begun).TotalSeconds:0.0} s"));

            // The upgraded node must name the nodes that still run the old version.
            string[] older = [.. order.Skip(i + 1).Select(n => n.Name).Order(StringComparer.Ordinal)];
            await Until.SeenAsync(Timeout, $"{node.Name} names the nodes to upgrade: {string.Join(", ", older)}", async () =>
            {
                ClusterReport report = await node.ClusterAsync();
                string[] named = [.. (report.OlderNodes ?? []).Select(o => o.Split(' ')[0])];
                return named.SequenceEqual(older) ? null : $"it names {string.Join(", ", named)}; its log ends with:\n{node.LogTail(12)}";
            });
        }
    }

    private static async Task CheckAsync(NodeLan lan, List<Guest> guests, Findings found)
    {
        foreach (Guest guest in guests)
        {
            NicInfo now = (await guest.Node.NicsAsync(Network)).Single(n => n.Name == guest.Name);
            found.Expect(now.Address == guest.Nic.Address && now.Mac == guest.Nic.Mac, $"{guest.Name} had {guest.Nic.Address} {guest.Nic.Mac} and has {now.Address} {now.Mac}");
            found.Expect(now.State == "Ready", $"{guest.Name} is {now.State}: {now.Reason}");
            foreach (Guest other in guests.Where(g => g != guest))
            {
                CommandResult ping = await guest.ExecAsync("ping", "-n", "-c", "3", "-i", "0.2", "-W", "2", other.Address);
                found.Expect(ping.ExitCode == 0, $"after the upgrade {guest.Name} does not reach {other.Name}");
            }
        }

        foreach (LanNode node in lan.Nodes)
        {
            KctlResult doctor = await node.KctlAsync("doctor");
            found.Expect(doctor.ExitCode == 0, $"kctl doctor on {node.Name}:\n{doctor.Stdout}");
        }
    }
}
