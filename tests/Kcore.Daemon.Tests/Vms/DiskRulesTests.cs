using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>A disk is deleted or overwritten only if a user named it, or if a newer state provably exists.</summary>
public sealed class DiskRulesTests
{
    private static readonly DiskHistory First = DiskHistory.New().NextFlush();

    [Theory]
    [InlineData("Disk", true, false, false)]
    [InlineData("Copy", true, true, false)]
    [InlineData("OutdatedCopy", true, true, false)]
    [InlineData("Arriving", true, false, true)]
    public void Only_a_user_who_names_it_deletes_a_disk_that_a_guest_has_written(string role, bool named, bool deletedElsewhere, bool unused)
    {
        DiskLabel label = Label(First) with { Role = Enum.Parse<DiskRole>(role) };
        DiskWarrant[] warrants =
            [DiskWarrant.Named, DiskWarrant.VmDeleted, DiskWarrant.Unused, new DiskWarrant.Newer(DiskHistory.New()), new DiskWarrant.Moved(null)];
        Assert.Equal([named, deletedElsewhere, unused, false, false], warrants.Select(w => DiskRules.Permit(w, label, wasStarted: false)));
    }

    [Fact]
    public void A_higher_epoch_on_another_branch_is_no_proof()
    {
        DiskHistory takenOver = First.Closed().NextEpoch(), recovered = First.NextEpoch().NextEpoch().NextEpoch();
        Assert.True(IsNewer(takenOver, First.NextFlush()));
        Assert.False(IsNewer(recovered, takenOver));
        Assert.False(IsNewer(takenOver, recovered));
        Assert.False(IsNewer(recovered, First.NextFlush()));
    }

    [Fact]
    public void A_disk_that_is_older_than_the_history_is_kept()
    {
        DiskHistory late = Enumerable.Range(0, DiskHistory.EpochsMax).Aggregate(First, (history, _) => history.NextEpoch());
        Assert.Equal(DiskHistory.EpochsMax, late.Epochs.Length);
        Assert.False(IsNewer(late, First));
        Assert.False(IsNewer(late, new DiskHistory([])));
    }

    /// <summary>Hosts write, copy, take over and go back in time at random. The sets of their writes are the truth.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_disk_that_may_be_overwritten_has_no_flushed_write_that_the_other_one_lacks(int seed)
    {
        var random = new Random(seed);
        List<(DiskHistory History, HashSet<int> Writes)> seen = [(First, [0])];
        for (int write = 1; write < 300; write++)
        {
            // Only the newest state of an epoch goes on in this epoch. All others begin a new one, as a host does before it writes alone.
            (DiskHistory history, HashSet<int> writes) = seen[random.Next(seen.Count)];
            bool isNewest = !seen.Any(s => s.History.Last.Id == history.Last.Id && s.History.Last.Flush > history.Last.Flush);
            DiskHistory next = isNewest && random.Next(2) == 0 ? history.NextFlush() : (random.Next(4) == 0 ? history.Diverged() : history).NextEpoch();
            seen.Add((next, [.. writes, write]));
        }

        var proofs = (from newer in seen from older in seen where IsNewer(newer.History, older.History) select (newer, older)).ToList();
        Assert.True(proofs.Count > 2 * seen.Count);
        Assert.All(proofs, proof => Assert.Subset(proof.newer.Writes, proof.older.Writes));
    }

    private static bool IsNewer(DiskHistory newer, DiskHistory older) => DiskRules.Permit(new DiskWarrant.Newer(newer), Label(older), wasStarted: true);

    private static DiskLabel Label(DiskHistory history) => DiskLabel.Of(VmSample.Record) with { Role = DiskRole.Disk, History = history };
}
