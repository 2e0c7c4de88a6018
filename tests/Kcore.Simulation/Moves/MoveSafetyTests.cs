using System.Globalization;
using Kcore.Simulation.Raft;
using Xunit.Abstractions;

namespace Kcore.Simulation.Moves;

/// <summary>
/// Moves a running VM between two hosts while everything around it fails. At each moment at most one guest runs, and no write is lost that a guest has flushed. After
/// all faults have ended, exactly one guest runs, and nothing remains on the other host.
/// </summary>
public sealed class MoveSafetyTests(ITestOutputHelper output)
{
    /// <summary>All faults, each with the action that ends it.</summary>
    private static readonly (string Name, Action<MoveWorld> Begin, Action<MoveWorld> End)[] Faults =
    [
        ("power of the source", w => w.A.CutPower(), w => w.A.PowerOn()),
        ("power of the target", w => w.B.CutPower(), w => w.B.PowerOn()),
        ("power of both", w => Each(w, h => h.CutPower()), w => Each(w, h => h.PowerOn())),
        ("daemon of the source", w => w.A.StopDaemon(), w => w.A.StartDaemon()),
        ("daemon of the target", w => w.B.StopDaemon(), w => w.B.StartDaemon()),
        ("both daemons", w => Each(w, h => h.StopDaemon()), w => Each(w, h => h.StartDaemon())),
        ("guest on the source", w => w.A.KillGuest(), _ => { }),
        ("guest on the target", w => w.B.KillGuest(), _ => { }),
        ("line between the hosts", w => w.HasLine = false, w => w.HasLine = true),
        ("uplink of the source", w => w.A.HasUplink = false, w => w.A.HasUplink = true),
        ("uplink of the target", w => w.B.HasUplink = false, w => w.B.HasUplink = true),
        ("all links of the source", w => w.HasLine = w.A.HasUplink = false, w => w.HasLine = w.A.HasUplink = true),
        ("all links of the target", w => w.HasLine = w.B.HasUplink = false, w => w.HasLine = w.B.HasUplink = true),
        ("quorum", w => w.HasQuorum = false, w => w.HasQuorum = true),
        ("prepared NIC, because a user aborts its move", w => w.EndMoves(isAborted: true), _ => { }),
    ];

    private static readonly int FirstSeed = int.Parse(Environment.GetEnvironmentVariable("KCORE_MOVE_FIRST_SEED") ?? "1", CultureInfo.InvariantCulture);
    private static readonly int Seeds = int.Parse(Environment.GetEnvironmentVariable("KCORE_MOVE_SEEDS") ?? "300", CultureInfo.InvariantCulture);

    private readonly SortedDictionary<string, int> _decisions = new(StringComparer.Ordinal);

    /// <summary>
    /// A user hands the NIC over too early. If the source host does not learn this before it takes the VM back, the user must bring the NIC back too. Therefore this
    /// fault is not combined with all others.
    /// </summary>
    private static readonly (string Name, Action<MoveWorld> Begin, Action<MoveWorld> End)[] HandOvers =
    [
        ("prepared NIC, because a user completes its move", w => w.EndMoves(isAborted: false), _ => { }),
        (
            "prepared NIC and line, because a user completes the move and unplugs the hosts",
            w =>
            {
                w.EndMoves(isAborted: false);
                w.HasLine = false;
            },
            w => w.HasLine = true),
    ];

    /// <summary>One fault at each moment of an otherwise undisturbed move.</summary>
    [Trait("Category", "short")]
    [Fact]
    public void A_fault_at_any_moment_leaves_one_guest()
    {
        int runs = 0;
        foreach ((string name, Action<MoveWorld> begin, Action<MoveWorld> end) in Faults.Concat(HandOvers))
        {
            foreach (long length in (long[])[MoveWorld.Second, MoveWorld.Minute])
            {
                for (long at = 0; at < 4 * MoveWorld.Second; at += 25 * MoveWorld.Millisecond, runs++)
                {
                    Run($"{name} fails {at / MoveWorld.Millisecond} ms after the start of the move, for {length / MoveWorld.Second} s", (int)(at % 7), world =>
                    {
                        world.Clock.After(MoveWorld.Second, world.A.Move);
                        world.Clock.After(MoveWorld.Second + at, () => begin(world));
                        world.Clock.After(MoveWorld.Second + at + length, () => end(world));
                        return MoveWorld.Second + at + length;
                    });
                }
            }
        }

        output.WriteLine($"{runs} runs; {string.Join(", ", _decisions)}");

        // Every transition and every way to end a move has occurred.
        Assert.Superset(
            new HashSet<string>(StringComparer.Ordinal)
            {
                "Copying → Sending", "Copying → TakingBack", "Sending → HandedOver", "Sending → Asking", "Asking → HandedOver", "Asking → TakingBack", "HandedOver → Done",
                "HandedOver → TakingBack", "Claim Guest", "Forget Part", "Keep Disk", "Keep Guest",
            },
            _decisions.Keys.ToHashSet(StringComparer.Ordinal));
    }

    [Fact]
    public void Without_a_quorum_no_move_starts()
    {
        Run("without a quorum", 1, world =>
        {
            world.HasQuorum = false;
            world.Clock.After(MoveWorld.Second, world.A.Move);
            return MoveWorld.Minute;
        });
        Assert.Equal(["Copying → TakingBack"], _decisions.Keys.Where(d => d.Contains('→', StringComparison.Ordinal)));
    }

    /// <summary>Many faults at the same time, lost, late and repeated messages, and users who move the VM there and back.</summary>
    [Fact]
    public void Any_faults_leave_one_guest()
    {
        for (int seed = FirstSeed; seed < FirstSeed + Seeds; seed++)
        {
            Run($"seed {seed}", seed, Disturb);
        }

        output.WriteLine(string.Join(", ", _decisions));
    }

    private static void Begin(MoveWorld world, string name, Action<MoveWorld> fault)
    {
        world.Tell(name);
        fault(world);
    }

    private static long Disturb(MoveWorld world)
    {
        Random random = world.Random;
        long calm = random.NextInt64(10, 180) * MoveWorld.Second;
        world.IsRough = true;
        for (int i = 0; i < 6; i++)
        {
            world.Clock.After(random.NextInt64(calm), () => Each(world, h => h.Move()));
        }

        for (int i = random.Next(8); i > 0; i--)
        {
            (string name, Action<MoveWorld> begin, Action<MoveWorld> end) = Faults[random.Next(Faults.Length)];
            long at = random.NextInt64(calm);
            world.Clock.After(at, () => Begin(world, name, begin));
            world.Clock.After(random.NextInt64(at, calm), () => Begin(world, $"end of: {name}", end));
        }

        world.Clock.After(calm, () =>
        {
            world.IsRough = false;
            Array.ForEach(Faults, f => f.End(world));
        });
        return calm;
    }

    /// <param name="plan">Plans the faults, and returns when all of them have ended.</param>
    private void Run(string what, int seed, Func<MoveWorld, long> plan)
    {
        // Without a context, every asynchronous method continues on this thread, in the order of the clock.
        SynchronizationContext? before = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            var world = new MoveWorld(seed);
            long calm = plan(world);
            world.Clock.RunUntil(calm, () => world.Failure is not null);
            while (world.Failure is null && !IsSettled(world))
            {
                if (world.Clock.Now > calm + (90 * MoveWorld.Minute))
                {
                    world.Fail($"the VM has not settled: {string.Join("; ", world.Hosts)}, owner {world.Log.Owner}, moves: {world.Log.HasMoves}");
                }

                world.Clock.RunUntil(world.Clock.Now + MoveWorld.Second, () => world.Failure is not null);
            }

            foreach ((string decision, int count) in world.Decisions)
            {
                _decisions[decision] = _decisions.GetValueOrDefault(decision) + count;
            }

            if (world.Failure is { } failure)
            {
                throw new InvariantException($"{what}: {failure}");
            }
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(before);
        }
    }

    private static bool IsSettled(MoveWorld world) =>
        world.Hosts.FirstOrDefault(h => h.HasSettled) is { } host && world.Hosts.All(h => h == host || h.IsEmpty) && world.Log.Owner == host.Id && !world.Log.HasMoves;

    private static void Each(MoveWorld world, Action<SimulatedHost> what)
    {
        foreach (SimulatedHost host in world.Hosts)
        {
            what(host);
        }
    }
}
