using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class VmEndsTests : IDisposable
{
    private static readonly ProgramState Exited = ProgramState.Unknown with { ExitStatus = 0 };

    private readonly VmFiles _files = new(Directory.CreateTempSubdirectory("kcore-ends-").FullName, "/nowhere");

    public void Dispose() => Directory.Delete(_files.Directory, recursive: true);

    [Fact]
    public void A_guest_that_obeys_the_stop_of_its_unit_stays_wanted_whatever_the_daemon_observes()
    {
        VmEnds.Note(_files, exitCode: null, exitStatus: null);

        Assert.All(
            from activity in Enum.GetValues<ProgramActivity>()
            from status in (int?[])[null, 0, 9]
            from reported in Enum.GetValues<GuestEnd>()
            select (Unit: ProgramState.Unknown with { Activity = activity, ExitStatus = status }, Reported: reported),
            seen => Assert.NotEqual(VmStep.AcceptEnd, Next(VmSample.Record, seen.Unit, seen.Reported)));
    }

    [Fact]
    public void A_stopped_unit_is_started_by_the_next_boot_and_not_earlier()
    {
        Assert.Equal(VmEnd.HostStopped, VmEnds.OfUnit(_files, Exited, GuestEnd.Unknown));
        Assert.Equal(VmEnd.HostStopped, VmEnds.OfUnit(_files, ProgramState.Unknown, GuestEnd.PoweredOff));
        Assert.Equal(VmStep.Start, Next(VmSample.Record, ProgramState.Unknown, GuestEnd.Unknown));
    }

    [Fact]
    public void Cloud_Hypervisor_has_failed_if_it_exits_without_an_error_while_its_guest_runs()
    {
        const HypervisorKind Kind = HypervisorKind.CloudHypervisor;
        VmFiles files = _files with { Sockets = _files.Directory };
        File.WriteAllBytes(files.Start, new VmStart("web", Kind, 1, [], [], files.Sockets, "cloud-hypervisor", ["--no-shutdown"]).Write());

        Assert.Equal(VmEnd.Failed, VmEnds.OfChild(files, Kind, Exited, GuestEnd.Unknown));
        Assert.Throws<VmStartException>(() => VmEnds.Note(files, "exited", "0"));
        Assert.False(File.Exists(files.PoweredOff));

        File.WriteAllText(Path.Combine(files.Sockets, VmSockets.GuestOff), "");
        VmEnds.Note(files, "exited", "0");

        Assert.Equal(VmEnd.GuestOff, VmEnds.OfChild(files, Kind, Exited, GuestEnd.Unknown));
        Assert.Equal(VmEnd.GuestOff, VmEnds.OfUnit(files, Exited, GuestEnd.Unknown));
    }

    [Fact]
    public void Nothing_is_decided_until_the_unit_has_stored_its_evidence()
    {
        ProgramState stopping = Exited with { Activity = ProgramActivity.Stopping };

        Assert.Equal(VmStep.Nothing, Next(VmSample.Record, stopping, GuestEnd.Unknown));
        Assert.Equal(VmStep.Nothing, Next(VmSample.Record with { IsRestarting = true }, stopping, GuestEnd.PoweredOff));
    }

    [Fact]
    public void A_guest_that_powers_itself_off_without_the_daemon_stays_off_after_a_reboot_until_it_is_started()
    {
        VmEnds.Note(_files, "exited", "0");

        Assert.Equal(VmStep.AcceptEnd, Next(VmSample.Record, Exited, GuestEnd.Unknown));
        Assert.Equal(VmStep.AcceptEnd, Next(VmSample.Record, ProgramState.Unknown, GuestEnd.Unknown));
        VmEnds.Clear(_files);
        Assert.Equal(VmStep.Start, Next(VmSample.Record, ProgramState.Unknown, GuestEnd.Unknown));
    }

    [Fact]
    public void A_hypervisor_that_a_signal_has_ended_is_no_guest_that_powered_itself_off()
    {
        VmEnds.Note(_files, "killed", "TERM");
        Assert.False(File.Exists(_files.PoweredOff));

        VmEnds.Note(_files, "exited", "0");
        Assert.Equal(VmEnd.Failed, VmEnds.OfUnit(_files, Exited, GuestEnd.Stopped));
    }

    [Fact]
    public void With_Cloud_Hypervisor_the_event_does_not_claim_that_only_the_guest_can_have_ended_it() =>
        Assert.Contains("SIGTERM", VmEnds.OfGuest(_files, HypervisorKind.CloudHypervisor), StringComparison.Ordinal);

    [Theory]
    [InlineData(HypervisorKind.QemuTcg, 0, GuestEnd.PoweredOff, VmEnd.GuestOff)]
    [InlineData(HypervisorKind.QemuTcg, null, GuestEnd.PoweredOff, VmEnd.GuestOff)]
    [InlineData(HypervisorKind.QemuTcg, 0, GuestEnd.Stopped, VmEnd.Failed)]
    [InlineData(HypervisorKind.QemuTcg, 0, GuestEnd.Unknown, VmEnd.Failed)]
    [InlineData(HypervisorKind.QemuTcg, null, GuestEnd.Unknown, VmEnd.Unknown)]
    [InlineData(HypervisorKind.CloudHypervisor, 0, GuestEnd.Unknown, VmEnd.GuestOff)]
    [InlineData(HypervisorKind.CloudHypervisor, 9, GuestEnd.Unknown, VmEnd.Failed)]
    public void Without_systemd_the_hypervisor_gives_the_evidence(object hypervisor, int? status, object reported, object end) =>
        Assert.Equal((VmEnd)end, VmEnds.OfChild(_files, (HypervisorKind)hypervisor, ProgramState.Unknown with { ExitStatus = status }, (GuestEnd)reported));

    private VmStep Next(VmRecord vm, ProgramState unit, GuestEnd reported) =>
        VmRules.Next(vm, new VmRun(null, unit.Activity == ProgramActivity.Starting, VmEnds.OfUnit(_files, unit, reported)), isAsked: false);
}
