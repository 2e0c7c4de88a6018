using Kcore.Daemon.Dataplane.Probes.Mesh;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Mesh;

public sealed class SearchBudgetTests
{
    private readonly SearchBudget _budget = new();
    private TimeSpan _now;

    [Fact]
    public void Late_answers_lower_the_searches_to_one_round_a_second_until_they_end()
    {
        RoundsInTenSeconds(areAnswersLate: false);
        Assert.Equal(400, RoundsInTenSeconds(areAnswersLate: false));

        Assert.Equal(10, RoundsInTenSeconds(areAnswersLate: true));

        RoundsInTenSeconds(areAnswersLate: false);
        Assert.Equal(400, RoundsInTenSeconds(areAnswersLate: false));
    }

    /// <summary>An answer arrives in the first tick of each second.</summary>
    private int RoundsInTenSeconds(bool areAnswersLate)
    {
        int rounds = 0;
        for (int tick = 0; tick < 40; tick++)
        {
            _now += Trial.Pace;
            if (areAnswersLate && tick % 4 == 0)
            {
                _budget.NoteLateAnswer(_now);
            }

            while (_budget.TryTakeRound(_now, isRepair: false))
            {
                rounds++;
            }
        }

        return rounds;
    }
}
