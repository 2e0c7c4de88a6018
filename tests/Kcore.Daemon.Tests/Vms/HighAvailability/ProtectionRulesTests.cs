using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The rules of both nodes that keep a VM from running twice.</summary>
public sealed class ProtectionRulesTests
{
    private static readonly TimeSpan Now = TimeSpan.FromHours(1);
    private static readonly ProtectionFact Row =
        new(7, "db", new NodeId(1), new NodeId(2), IsComplete: true, IsClaimed: false) { ChangedIndex = 1 };
    private static readonly OwnerInputs Owner =
        new(Row.Owner, Row, GuestPresence.Present) { HasLease = true, Mirror = MirrorState.InSync };
    private static readonly ReplicaInputs Replica = new(Row.Copy, Row, Now) { IsSound = true };
    private static readonly ReplicaInputs Claiming = Replica with { Row = Row with { IsClaimed = true }, Now = TimeSpan.Zero };

    [Fact]
    public void A_guest_whose_replica_counts_needs_a_lease_and_a_mirror() => Assert.Equal(
        [OwnerStep.Rest, OwnerStep.Pause, OwnerStep.Pause],
        new[] { Owner, Owner with { HasLease = false }, Owner with { Mirror = MirrorState.None } }.Select(s => OwnerRules.Next(s).Step));

    [Fact]
    public void A_replica_begins_to_count_only_with_all_data() => Assert.Equal(
        [MirrorState.InSync],
        Enum.GetValues<MirrorState>()
            .Where(mirror => OwnerRules.Next(Owner with { IsDegraded = true, Mirror = mirror }).Step == OwnerStep.CountReplica));

    [Fact]
    public void A_claim_ends_the_renewals() => Assert.Equal(Now, ProtectionRules.LeaseAfter(Now, Now, Row with { IsClaimed = true }, Row.Owner));

    [Fact]
    public void Only_a_complete_and_sound_replica_is_claimed() => Assert.Equal(
        [ReplicaStep.Claim, ReplicaStep.Poll, ReplicaStep.Poll],
        new[] { Replica, Replica with { IsSound = false }, Replica with { Row = Row with { IsComplete = false } } }
            .Select(ReplicaRules.Next));

    [Fact]
    public void A_suspected_owner_gets_time_to_refute_unless_it_has_reported_a_fault()
    {
        ReplicaInputs suspected = Replica with { OwnerSilentSince = Now };
        Assert.Equal(ReplicaStep.AwaitRefutation, ReplicaRules.Next(suspected));
        Assert.Equal(ReplicaStep.Claim, ReplicaRules.Next(suspected with { Now = Now + ReplicaRules.RefutationTime }));
        Assert.Equal(ReplicaStep.Claim, ReplicaRules.Next(suspected with { OwnerFault = "its drive fails" }));
    }

    [Fact]
    public void An_owner_that_has_stopped_in_order_is_awaited_unless_it_has_reported_a_fault()
    {
        ReplicaInputs awaited = Replica with { IsOwnerAwaited = true };
        Assert.Equal(ReplicaStep.Poll, ReplicaRules.Next(awaited));
        Assert.Equal(ReplicaStep.Claim, ReplicaRules.Next(awaited with { OwnerFault = "its drive fails" }));
    }

    [Fact]
    public void The_failover_waits_for_the_watchdog_even_with_a_slow_clock_there_and_a_fast_one_here()
    {
        // The last read of the owner begins at the moment of the claim.
        TimeSpan killed = (ProtectionRules.LeaseAfter(TimeSpan.Zero, TimeSpan.Zero, Row, Row.Owner) + ProtectionRules.Kill) * 1.01 / 0.99;
        ReplicaInputs claimed = Claiming with { Claim = ReplicaRules.Track(null, Claiming) };

        Assert.Equal(ReplicaStep.Prepare, ReplicaRules.Next(claimed with { Now = killed }));
        Assert.Equal(ReplicaStep.FailOver, ReplicaRules.Next(claimed with { Now = killed + TimeSpan.FromSeconds(1) }));
    }

    [Fact]
    public void Only_the_release_of_this_claim_ends_the_wait()
    {
        ReplicaInputs claimed = Claiming with { Row = Claiming.Row! with { ChangedIndex = 20 } };
        claimed = claimed with { Claim = ReplicaRules.Track(null, claimed) };

        Assert.Equal(ReplicaStep.FailOver, ReplicaRules.Next(claimed with { ReleasedClaim = 20 }));
        Assert.Equal(ReplicaStep.Prepare, ReplicaRules.Next(claimed with { ReleasedClaim = 18 }));
        Assert.Equal(ReplicaStep.Prepare, ReplicaRules.Next(claimed with { ReleasedClaim = 20, IsSound = false }));
    }

    [Fact]
    public void An_owner_releases_a_claim_once_and_only_if_its_guest_is_known_not_to_run()
    {
        OwnerInputs leaving = Owner with { Row = Row with { IsClaimed = true, ChangedIndex = 20 }, Failover = HaCause.FailoverRequested };
        OwnerInputs paused = leaving with { IsPaused = true };
        OwnerInputs unknown = leaving with { Guest = GuestPresence.Unknown };
        OwnerInputs[] releasing = [paused, leaving with { Guest = GuestPresence.Off }, unknown with { HasGuestEnded = true }];
        OwnerInputs[] resting =
            [unknown, paused with { ReleasedClaim = 20 }, paused with { IsDegraded = true }, paused with { Row = Row }];

        Assert.Equal(OwnerStep.Pause, OwnerRules.Next(leaving).Step);
        Assert.All(releasing, inputs => Assert.Equal(OwnerStep.ReleaseClaim, OwnerRules.Next(inputs).Step));
        Assert.All(resting, inputs => Assert.Equal(OwnerStep.Rest, OwnerRules.Next(inputs).Step));
    }

    [Fact]
    public void A_read_that_began_before_a_release_gives_no_lease()
    {
        var known = new ProtectedVm();
        TimeSpan asked = Daemon.Platform.Host.Uptime;
        known.Release(Row with { IsClaimed = true, ChangedIndex = 20 });

        known.Renew(asked, Row with { ChangedIndex = 19 }, Row.Owner);
        Assert.Equal((TimeSpan.Zero, 20UL), (known.LeaseEnd, known.ReleasedClaim.Current.Index));

        known.Renew(asked + Now, Row with { ChangedIndex = 21 }, Row.Owner);
        Assert.Equal((asked + Now + ProtectionRules.Lease, 0UL), (known.LeaseEnd, known.ReleasedClaim.Current.Index));
    }

    [Fact]
    public void An_owner_that_comes_and_goes_delays_the_failover_only_twice()
    {
        SeenClaim? claim = null;
        for (int second = 0; second < 10; second++)
        {
            claim = ReplicaRules.Track(claim, Claiming with { Now = TimeSpan.FromSeconds(second), IsOwnerAlive = second % 2 == 1 });
        }

        Assert.Equal(TimeSpan.FromSeconds(3), claim?.Since);
    }
}
