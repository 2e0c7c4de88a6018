using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.ClusterTests;

/// <summary>Checks the network between the test VMs.</summary>
internal sealed class NetworkChecks(KcoreClient client, TestResults results)
{
    private readonly HashSet<(TestGuest, TestGuest)> _connected = [];

    public bool AreConnected(TestGuest earlier, TestGuest later) => _connected.Contains((earlier, later));

    public void Run(IReadOnlyList<TestGuest> guests)
    {
        foreach ((int index, TestGuest first) in guests.Index())
        {
            foreach (TestGuest second in guests.Skip(index + 1))
            {
                string nodes = $"{first.Node}, {second.Node}";
                if (results.Check("packets", nodes, () => Packets(first, second)))
                {
                    _connected.Add((first, second));
                    results.Check("names", nodes, () => Names(first, second));
                }
            }
        }

        foreach (TestGuest other in guests.Where(guest => AreConnected(guests[0], guest)))
        {
            results.Check("bandwidth", $"{guests[0].Node}, {other.Node}", () => Bandwidth(guests[0], other));
        }
    }

    private static bool Answers(TestGuest from, string script, TestGuest to) =>
        GuestScripts.Value(from.Shell.Run(script), "from") == to.Address;

    private static string Names(TestGuest first, TestGuest second)
    {
        foreach ((TestGuest from, TestGuest to) in ((TestGuest, TestGuest)[])[(first, second), (second, first)])
        {
            if (!Answers(from, GuestScripts.Ping(to.Name), to))
            {
                throw TestResults.Failure($"the VM on {from.Node} does not find the VM on {to.Node} by its name", Remedy.ShowStatus);
            }
        }

        return "the VMs find each other";
    }

    private static string Bandwidth(TestGuest from, TestGuest to)
    {
        to.Shell.Run(GuestScripts.Receive);
        double megabits = GuestScripts.MegabitsPerSecond(from.Shell.Run(GuestScripts.Send(to.Address)))
            ?? throw TestResults.Failure("the VMs answer pings, but a TCP connection between them carries no data");
        return $"{megabits:0} Mbit/s in one TCP stream";
    }

    /// <summary>An answer has the size of its request, so one ping checks both directions.</summary>
    private string Packets(TestGuest from, TestGuest to)
    {
        if (!Answers(from, GuestScripts.Ping(to.Address), to))
        {
            throw Traced("no packet arrives", from, to);
        }

        double mtu = GuestScripts.Number(from.Shell.Run(GuestScripts.Mtu), "mtu") ?? throw TestResults.Failure("the guest shows no MTU");
        if (!Answers(from, GuestScripts.Ping(to.Address, (int)mtu), to))
        {
            throw Traced($"small packets arrive, but those of {mtu} bytes do not", from, to);
        }

        return $"packets of {mtu} bytes arrive";
    }

    private CommandFailure Traced(string symptom, TestGuest from, TestGuest to)
    {
        TraceStep verdict = client.Trace(from.Name, to.Name).Value.Verdict;
        return verdict.Result == TraceStep.Ok
            ? TestResults.Failure($"{symptom}, and a trace finds no cause")
            : TestResults.Failure($"{symptom}: {verdict.Text}", verdict.Action);
    }
}
