using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class OwnerAbsencesTests
{
    private static readonly ProtectionFact Row = new(1, "db", A, B, IsComplete: true, IsClaimed: false) { ChangedIndex = 99 };

    private OwnerAbsences _absences = new(A, Epoch: 1);

    [Fact]
    public void An_owner_is_unsteady_for_five_minutes_after_it_has_removed_two_long_claims()
    {
        Claim(index: 1, at: 0, seconds: 12);
        Assert.False(_absences.AreFrequent(Row, TimeSpan.FromSeconds(15)));

        Claim(index: 2, at: 20, seconds: 4);
        Assert.False(_absences.AreFrequent(Row with { IsClaimed = true, ChangedIndex = 2 }, TimeSpan.FromSeconds(25)));
        Assert.True(_absences.AreFrequent(Row, TimeSpan.FromSeconds(25)));
        Assert.False(_absences.AreFrequent(Row, TimeSpan.FromSeconds(310)));
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(12, true)]
    public void Short_claims_and_those_of_an_owner_that_answers_do_not_count(int seconds, bool isAlive)
    {
        for (uint i = 1; i <= 5; i++)
        {
            Claim(i, at: 20 * i, seconds, isAlive);
        }

        Assert.False(_absences.AreFrequent(Row, TimeSpan.FromSeconds(120)));
    }

    private void Claim(ulong index, long at, int seconds, bool isAlive = false)
    {
        var claim = new SeenClaim(index, TimeSpan.FromSeconds(at), WasOwnerSilent: !isAlive, Returns: 0, OwnerFault: null);
        for (long now = at; now <= at + seconds; now++)
        {
            _absences = _absences.After(new ReplicaInputs(B, Row, TimeSpan.FromSeconds(now)) { IsOwnerAlive = isAlive, Claim = claim });
        }
    }
}
