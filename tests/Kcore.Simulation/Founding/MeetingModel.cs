using Kcore.Daemon.Cluster.Founding;

namespace Kcore.Simulation.Founding;

/// <summary>
/// Hosts with one key that found clusters, and merge them by the real <see cref="MeetingRule"/>. Everything else is a model: a dissolution
/// commits late, members notice it later still, and voters are added meanwhile. One step is one second.
/// </summary>
internal sealed class MeetingModel(Random random, int hosts)
{
    private int _now;

    public Host[] Hosts { get; } =
        [.. Enumerable.Range(0, hosts).Select(_ => new Host { Side = random.Next(4), FoundsAt = random.Next(3) })];

    public bool IsSplit { get; set; } = true;

    /// <summary>Whether all clusters had dissolved for each other at some time.</summary>
    public bool HadNoCluster { get; private set; }

    public void Run(int seconds)
    {
        for (int end = _now + seconds; _now < end; _now++)
        {
            foreach (Host host in Hosts)
            {
                Host other = Hosts[random.Next(Hosts.Length)];
                Step(host, IsSplit && other.Side != host.Side ? new Host() : other);
            }

            HadNoCluster |= !IsSplit && Array.TrueForAll(Hosts, h => h.Cluster is null || h.Cluster.EndsAt <= _now);
        }
    }

    private void Step(Host host, Host other)
    {
        if (host.Cluster is not { } own)
        {
            Seek(host, other);
        }
        else if (own.EndsAt + random.Next(3) <= _now)
        {
            (host.Cluster, host.FoundsAt) = (null, _now + (int)MeetingRule.ListenAfterDissolving.TotalSeconds);
        }
        else
        {
            own.Voters = random.Next(4) == 0 && Hosts.Count(h => h.Cluster == own) >= 3 ? 3 : own.Voters;
            if (other.Cluster is { } met && MeetingRule.Decide(host.Standing, other.Standing, host.Token == met) == MeetingOutcome.Yield)
            {
                own.EndsAt ??= _now + random.Next(6);
            }
        }
    }

    private void Seek(Host host, Host other)
    {
        if (other is { Cluster: { } met, Token: null } && !(met.EndsAt <= _now) && (host.Token ?? met) == met)
        {
            (host.Cluster, host.Token) = (met, null);
        }
        else if (host.Token is null && _now >= host.FoundsAt)
        {
            // The clocks of the hosts differ, so ids have any order.
            host.Cluster = new Cluster((ulong)random.NextInt64());
        }
    }

    internal sealed class Cluster(UInt128 id)
    {
        public UInt128 Id => id;

        public int Voters { get; set; } = 1;

        public bool IsInUse { get; set; }

        public int? EndsAt { get; set; }
    }

    internal sealed class Host
    {
        public int Side { get; init; }

        public int FoundsAt { get; set; }

        public Cluster? Cluster { get; set; }

        public Cluster? Token { get; set; }

        public Standing Standing => new(Cluster!.Id, Cluster.IsInUse, Cluster.Voters, Moves: Token is not null);
    }
}
