namespace Kcore.Simulation.Engine;

/// <summary>
/// The simulated network for datagrams and streams. All settings may change during a run. Decisions about single
/// packets use their own random stream.
/// </summary>
public sealed class VirtualNetwork
{
    private static readonly TimeSpan RetransmitMin = TimeSpan.FromMilliseconds(200);
    private readonly SeedStream _random;
    private readonly HashSet<(int From, int To)> _cuts = [];
    private readonly HashSet<int> _silent = [];
    private readonly Dictionary<int, Burst> _bursts = [];
    private readonly Dictionary<int, TimeSpan> _queues = [];
    private int[] _sides;

    internal VirtualNetwork(ulong seed, int nodes)
    {
        _random = new SeedStream(seed, StreamPurpose.Network);
        _sides = new int[nodes];
    }

    /// <summary>Share of datagrams that are lost, independently of each other.</summary>
    public double Loss { get; set; }

    /// <summary>Share of datagrams that arrive twice.</summary>
    public double Duplication { get; set; }

    /// <summary>
    /// Minimum delay of a datagram. Delays are uniform up to <see cref="DelayMax"/>, so datagrams can overtake each
    /// other.
    /// </summary>
    public TimeSpan DelayMin { get; set; } = TimeSpan.FromMilliseconds(0.2);

    public TimeSpan DelayMax { get; set; } = TimeSpan.FromMilliseconds(1);

    /// <summary>Share of datagrams with a long delay, up to <see cref="TailMax"/> (Pareto, exponent 1).</summary>
    public double Tail { get; set; }

    public TimeSpan TailMax { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Share of streams that break, at the connection or after some pieces of the reply.</summary>
    public double StreamFailure { get; set; }

    /// <summary>
    /// Mean length of a burst, during which a node loses <see cref="BurstLoss"/> of the packets that it sends and
    /// receives (Gilbert 1960). Zero disables bursts. The time between bursts is nine times longer on average.
    /// </summary>
    public TimeSpan BurstMean { get; set; }

    public double BurstLoss { get; set; } = 0.8;

    /// <summary>Matching datagrams are always lost.</summary>
    public Predicate<ReadOnlyMemory<byte>>? Swallow { get; set; }

    public bool IsWhole => _cuts.Count == 0 && Array.TrueForAll(_sides, s => s == 0);

    /// <summary>
    /// Whether the network is good enough that a false death is a failure: no cuts, bursts or long delays, and at most
    /// the given loss.
    /// </summary>
    public bool IsFair(double loss) =>
        IsWhole && _silent.Count == 0 && Loss <= loss && BurstMean <= TimeSpan.Zero && Tail <= 0 && DelayMax <= TimeSpan.FromMilliseconds(25);

    /// <summary>Separates nodes on different sides.</summary>
    public void Split(Func<int, int> side)
    {
        for (int i = 0; i < _sides.Length; i++)
        {
            _sides[i] = side(i);
        }
    }

    /// <summary>Drops everything that the first node sends to the second. The other direction still works.</summary>
    public void Cut(int from, int to) => _cuts.Add((from, to));

    public void Mend(int from, int to) => _cuts.Remove((from, to));

    /// <summary>Drops all datagrams that a node sends, like a UDP filter. Its streams and the datagrams sent to it still work.</summary>
    public void Silence(int node) => _silent.Add(node);

    /// <summary>Delays everything that a node sends, like the queue of a full uplink.</summary>
    public void Queue(int node, TimeSpan delay) => _queues[node] = delay;

    /// <summary>Ends every cut and split. Rates and delays stay.</summary>
    public void Mend()
    {
        _silent.Clear();
        _cuts.Clear();
        Array.Clear(_sides);
    }

    /// <summary>Restores the quality of a normal LAN.</summary>
    public void Heal()
    {
        Mend();
        Loss = 0;
        Duplication = 0;
        DelayMin = TimeSpan.FromMilliseconds(0.2);
        DelayMax = TimeSpan.FromMilliseconds(1);
        Tail = 0;
        StreamFailure = 0;
        BurstMean = TimeSpan.Zero;
    }

    public bool Reaches(int from, int to) => _sides[from] == _sides[to] && (_cuts.Count == 0 || !_cuts.Contains((from, to)));

    internal void Grow(int nodes) => Array.Resize(ref _sides, nodes);

    /// <summary>How often the datagram arrives: 0, 1 or 2 times.</summary>
    internal int Copies(int from, int to, long now, ReadOnlyMemory<byte> payload)
    {
        bool lost = _random.NextDouble() < LossAt(from, to, now);
        if (!Reaches(from, to) || lost || _silent.Contains(from) || (Swallow is { } swallow && swallow(payload)))
        {
            return 0;
        }

        return Duplication > 0 && _random.NextDouble() < Duplication ? 2 : 1;
    }

    internal long QueueOf(int node) => _queues.GetValueOrDefault(node).Ticks;

    internal long Delay()
    {
        double u = _random.NextDouble();
        if (Tail > 0 && _random.NextDouble() < Tail)
        {
            return (long)Math.Min(TailMax.Ticks, DelayMax.Ticks / Math.Max(1e-9, 1 - u));
        }

        return DelayMin.Ticks + (long)((DelayMax - DelayMin).Ticks * u);
    }

    /// <summary>Delay of a segment of a stream, with retransmissions. Null if the connection gives up.</summary>
    internal long? StreamDelay(int from, int to, long now)
    {
        long delay = QueueOf(from) + Delay();
        long pause = RetransmitMin.Ticks;
        while (_random.NextDouble() < LossAt(from, to, now))
        {
            delay += pause;
            pause *= 2;
            if (delay > TimeSpan.TicksPerSecond * 10)
            {
                return null;
            }
        }

        return Reaches(from, to) ? delay : null;
    }

    internal bool StreamBreaks() => StreamFailure > 0 && _random.NextDouble() < StreamFailure;

    private double LossAt(int from, int to, long now)
    {
        if (BurstMean <= TimeSpan.Zero)
        {
            return Loss;
        }

        return InBurst(from, now) || InBurst(to, now) ? Math.Max(Loss, BurstLoss) : Loss;
    }

    private bool InBurst(int node, long now)
    {
        if (!_bursts.TryGetValue(node, out Burst burst))
        {
            burst = new Burst(false, now);
        }

        while (burst.Until <= now)
        {
            TimeSpan mean = burst.IsBad ? BurstMean * 9 : BurstMean;
            burst = new Burst(!burst.IsBad, burst.Until + Math.Max(1, _random.Exponential(mean).Ticks));
        }

        _bursts[node] = burst;
        return burst.IsBad;
    }

    private readonly record struct Burst(bool IsBad, long Until);
}
