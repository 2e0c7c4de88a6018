using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Tests.Dataplane.Facts;

public sealed class KernelFindingsTests
{
    [Fact]
    public void Only_a_guest_that_still_sends_forged_frames_is_a_failure()
    {
        ReconcileStatus pass = ReconcileStatus.None with { Drops = [new GuestDrop("plain", "plain-b", "tap-1", DropReason.Mac, new FrameCount(7, 420))] };

        Finding old = Assert.Single(KernelFindings.Spoofing(pass, [], CatalogView.Empty));
        Finding recent = Assert.Single(KernelFindings.Spoofing(pass, [("tap-1", DropReason.Mac)], CatalogView.Empty));

        Assert.Equal((Severity.Warning, "NIC plain-b on plain: 7 frames dropped (mac)"), (old.Severity, old.Text));
        Assert.Equal(old.Text, recent.TextInCheck);
        Assert.Equal(Severity.Failure, recent.Severity);
        Assert.Equal(
            "NIC plain-b on plain sends from a MAC that is not its own, and these frames are dropped",
            recent.Text);
    }
}
