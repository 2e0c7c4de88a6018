using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.HighAvailability;

namespace Kcore.Daemon.Tests.Vms;

public sealed class FailoverConsentTests
{
    private static readonly ReplicaAge Age = new(new DateTimeOffset(2026, 3, 4, 7, 6, 7, TimeSpan.FromHours(2)), IsMixed: false);

    [Theory]
    [InlineData(false, false, false, "kctl failover vm db --force")]
    [InlineData(false, true, false, "kctl failover vm db --force")]
    [InlineData(true, false, false, null)]
    [InlineData(true, true, false, null)]
    [InlineData(false, false, true, "kctl failover vm db --force --owner-is-off")]
    [InlineData(false, true, true, "kctl failover vm db --force --owner-is-off")]
    [InlineData(true, false, true, "kctl failover vm db --force --owner-is-off")]
    [InlineData(true, true, true, null)]
    public void Each_risk_needs_its_own_option(bool force, bool ownerIsOff, bool mayRunAlone, string? next)
    {
        Exception? refusal = Record.Exception(() => new FailoverConsent(force, ownerIsOff).Check("db", "n2", Age, "n1", mayRunAlone));

        Assert.Equal(next, refusal is null ? null : Assert.IsType<RefusedException>(refusal).Problem.Next);
    }

    [Fact]
    public void A_host_that_answers_gets_its_daemon_back_instead_of_a_failover()
    {
        RefusedException refusal = Assert.Throws<RefusedException>(() =>
            new FailoverConsent(Force: true).Check("db", "n2", Age, "n1", mayRunAlone: true, IPAddress.Parse("192.0.2.1")));

        Assert.Equal("ssh root@192.0.2.1 systemctl start kcored", refusal.Problem.Next);
    }

    [Fact]
    public void The_refusal_says_from_when_the_replica_is_and_who_may_still_run_the_VM()
    {
        RefusedException refusal = Assert.Throws<RefusedException>(() => new FailoverConsent(Force: false).Check("db", "n2", Age, "n1", mayRunAlone: true));

        Assert.Equal(ErrorCode.FailedPrecondition, refusal.Problem.Code);
        Assert.Equal(
            "the replica of VM 'db' on node n2 may lack what the guest wrote after 2026-03-04 05:06:07 UTC, and node n1 may still run the VM",
            refusal.Message);
    }
}
