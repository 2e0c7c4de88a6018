namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>
/// Decides whether a further link to one peer loses clearly more probes than the advertised network. It compares only probes of the
/// same round, because an overloaded host delays or drops both. Pure: the caller passes the time.
/// </summary>
internal sealed class LinkLoss
{
    /// <summary>The number of rounds that count. They take two minutes in a small cluster.</summary>
    private const int Window = 480;

    /// <summary>A link is lossy from this <see cref="Excess"/> on, and until it has fallen to the second one.</summary>
    private const int LossyExcess = 12, HealthyExcess = 2;

    /// <summary>The link may lose this many probes for each one that the advertised network loses.</summary>
    private const int Tolerance = 3;

    /// <summary>This many answers in a row end a suspicion.</summary>
    private const int CleanAnswers = 60;

    /// <summary>A probe is lost if it has no answer after this time. <see cref="DiscardPending"/> can excuse it until then.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    private readonly Queue<Probe> _pending = [];
    private readonly Queue<Outcome> _outcomes = [];
    private int _answersInRow = CleanAnswers;
    private int _roundsSinceEstimate;

    private enum Outcome
    {
        NoDifference,
        LinkLost,
        AdvertisedLost,
    }

    /// <summary>The share of lost probes, from 1 to 100. It is 0 unless the link is lossy, and changes at most once per window.</summary>
    public int Percent { get; private set; }

    /// <summary>Whether the link needs more comparisons than the regular probes give.</summary>
    public bool IsSuspect => Percent > 0 || _answersInRow < CleanAnswers;

    private int Excess => _outcomes.Count(o => o == Outcome.LinkLost) - (Tolerance * _outcomes.Count(o => o == Outcome.AdvertisedLost));

    /// <param name="isCompared">Whether the advertised network is probed in this round too.</param>
    public void Asked(long round, bool isCompared, TimeSpan now) => _pending.Enqueue(new Probe(round, isCompared, now));

    public void LinkAnswered(long round) => Find(round)?.HasLinkAnswer = true;

    /// <param name="isPrompt">Whether the answer has arrived before the next round.</param>
    public void AdvertisedAnswered(long round, bool isPrompt)
    {
        Probe? probe = Find(round);
        if (probe is not null)
        {
            probe.HasAdvertisedAnswer = true;
            probe.WasPeerResponsive |= isPrompt;
        }
    }

    /// <summary>Ignores the probes of the last seconds, because an outage or a full queue explains their loss.</summary>
    public void DiscardPending() => _pending.Clear();

    /// <summary>Counts the probes whose timeout has passed.</summary>
    public void Evaluate(TimeSpan now)
    {
        while (_pending.Count > 0 && now - _pending.Peek().SentAt >= Timeout)
        {
            Probe probe = _pending.Dequeue();
            _answersInRow = probe.HasLinkAnswer ? Math.Min(_answersInRow + 1, CleanAnswers) : 0;
            if (probe.IsCompared)
            {
                Count(OutcomeOf(probe));
            }
        }
    }

    private static Outcome OutcomeOf(Probe probe) => probe switch
    {
        { HasLinkAnswer: false, WasPeerResponsive: true } => Outcome.LinkLost,
        { HasLinkAnswer: true, HasAdvertisedAnswer: false } => Outcome.AdvertisedLost,
        _ => Outcome.NoDifference,
    };

    private Probe? Find(long round) => _pending.FirstOrDefault(probe => probe.Round == round);

    private void Count(Outcome outcome)
    {
        _outcomes.Enqueue(outcome);
        if (_outcomes.Count > Window)
        {
            _outcomes.Dequeue();
        }

        _roundsSinceEstimate = Math.Min(_roundsSinceEstimate + 1, Window);
        int excess = Excess;
        if (excess <= HealthyExcess)
        {
            Percent = 0;
        }
        else if (excess >= LossyExcess && (Percent == 0 || _roundsSinceEstimate == Window))
        {
            // The window can begin before the fault.
            Outcome[] sinceFirstLoss = [.. _outcomes.SkipWhile(o => o != Outcome.LinkLost)];
            Percent = 100 * sinceFirstLoss.Count(o => o == Outcome.LinkLost) / sinceFirstLoss.Length;
            _roundsSinceEstimate = 0;
        }
    }

    private sealed record Probe(long Round, bool IsCompared, TimeSpan SentAt)
    {
        public bool HasLinkAnswer { get; set; }

        public bool HasAdvertisedAnswer { get; set; }

        public bool WasPeerResponsive { get; set; }
    }
}
