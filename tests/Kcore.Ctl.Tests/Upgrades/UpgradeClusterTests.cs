namespace Kcore.Ctl.Tests.Upgrades;

public sealed class UpgradeClusterTests : IDisposable
{
    private const string Installs = "install b, install c, install a";
    private const string Reboots = "drain b, reboot b, refill b, drain c, reboot c, refill c, drain a, reboot a";

    private readonly FakeCluster _cluster = new();

    [Fact]
    public void The_own_host_comes_last_and_leaves_maintenance_mode_after_its_boot()
    {
        Upgrade(ExitCode.Done, $"{Installs}, {Reboots}", "--reboot");
        Assert.True(_cluster.A.RefillsAtBoot);

        _cluster.Expect(ExitCode.Done, "refill a", "reboot", "--finish");

        Assert.False(_cluster.A.RefillsAtBoot);
        Assert.Equal(
            """
            all nodes run version 2.0 already
            skipped the reboot of a, b, c, which an earlier run has done
            To reboot all hosts once more, run this afterwards: kctl cluster reboot

            """,
            Upgrade(ExitCode.Done, "", "--reboot"));
    }

    [Fact]
    public void A_user_with_sudo_upgrades_and_reboots_hosts_that_refuse_root()
    {
        _cluster.User = "admin";
        Assert.Contains("--ssh-user names a user with sudo", Upgrade(ExitCode.Refused, ""), StringComparison.Ordinal);
        Upgrade(ExitCode.Usage, "", "--ssh-user", "a b");
        Upgrade(ExitCode.Done, $"{Installs}, {Reboots}", "--reboot", "--ssh-user", "admin");
    }

    [Fact]
    public void A_suggested_command_keeps_the_user()
    {
        (_cluster.User, _cluster.Refusal) = ("admin", "it has a device");
        string output = _cluster.Expect(ExitCode.Refused, "", "reboot", "--ssh-user", "admin");
        Assert.Contains("kctl cluster reboot --restart-vms --timeout 20s --ssh-user admin", output, StringComparison.Ordinal);
    }

    [Fact]
    public void A_boot_does_not_end_a_maintenance_mode_that_the_user_has_begun()
    {
        _cluster.A.IsDrained = true;
        Upgrade(ExitCode.Done, $"{Installs}, {Reboots}", "--reboot");
        Assert.False(_cluster.A.RefillsAtBoot);
        _cluster.Expect(ExitCode.Done, "", "reboot", "--finish");
    }

    [Fact]
    public void A_host_that_is_just_leaving_maintenance_mode_is_not_taken_for_one_that_the_user_has_drained()
    {
        (_cluster.C.IsDrained, _cluster.C.IsRefilling) = (true, true);
        _cluster.OnPause = () => (_cluster.C.IsDrained, _cluster.C.IsRefilling, _cluster.OnPause) = (false, false, null);
        Assert.Contains("waiting: node c is leaving maintenance mode", _cluster.Expect(ExitCode.Done, Reboots, "reboot"), StringComparison.Ordinal);
    }

    [Fact]
    public void No_replica_is_awaited_if_only_one_server_takes_VMs()
    {
        (_cluster.A.IsDrained, _cluster.C.IsDrained, _cluster.IsProtected) = (true, true, false);
        Upgrade(ExitCode.Done, Installs);
    }

    [Theory]
    [InlineData("install", "install b", "node b may get the new package all the same")]
    [InlineData("reboot", $"{Installs}, drain b, reboot b", "node b stays in maintenance mode, which this ends: kctl node drain b --undo --move")]
    public void An_interruption_says_what_it_leaves_behind(string verb, string done, string text)
    {
        _cluster.InterruptedVerb = verb;
        Assert.Contains(text, Upgrade(ExitCode.Interrupted, done, "--reboot"), StringComparison.Ordinal);
    }

    [Fact]
    public void The_own_host_is_repaired_from_its_repository()
    {
        _cluster.A.Put("1.5", "bad");
        Assert.Contains("--package is required", _cluster.Expect(ExitCode.Usage, "", "upgrade"), StringComparison.Ordinal);
        _cluster.A.Repository = "2.0";
        _cluster.Expect(ExitCode.Done, "install a, install b, install c", "upgrade");
    }

    [Fact]
    public void Each_rolling_reboot_takes_all_hosts()
    {
        _cluster.Expect(ExitCode.Done, Reboots, "reboot");
        _cluster.Expect(ExitCode.Done, "refill a", "reboot", "--finish");
        _cluster.Expect(ExitCode.Done, Reboots, "reboot");
    }

    [Fact]
    public void An_interrupted_rolling_reboot_continues_with_the_other_hosts()
    {
        _cluster.OnReboot = () => _cluster.IsProtected = false;
        _cluster.Expect(ExitCode.TimedOut, "drain b, reboot b, refill b", "reboot");
        (_cluster.OnReboot, _cluster.IsProtected) = (null, true);

        string said = _cluster.Expect(ExitCode.Done, "drain c, reboot c, refill c, drain a, reboot a", "reboot");

        Assert.Contains("skipped the reboot of b,", said, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "refill a, ")]
    public void The_own_host_comes_last_also_if_an_earlier_run_has_drained_it(bool isStillDrained, string first)
    {
        Upgrade(ExitCode.Done, $"{Installs}, {Reboots}", "--reboot");
        _cluster.A.IsDrained = isStillDrained;
        _cluster.Expect(ExitCode.Done, $"{Installs}, {first}{Reboots}", "upgrade", "--package", _cluster.Package("3.0"), "--reboot");
    }

    [Fact]
    public void Nothing_changes_while_a_check_fails()
    {
        _cluster.IsProtected = false;
        Refused(ExitCode.TimedOut, "VM 'web-01' is not protected");
        _cluster.VoterState = "behind";
        Refused(ExitCode.TimedOut, "voter c is behind");
        _cluster.Refusal = "its network 'default' is of type nat";
        Refused(ExitCode.Refused, "VM 'web-01': its network 'default' is of type nat");
        _cluster.C.Architecture = "arm64";
        Refused(ExitCode.Usage, "node c needs a package for arm64");
        _cluster.C.IsReachable = false;
        Refused(ExitCode.Refused, "node c is dead, ssh does not reach it");

        void Refused(ExitCode code, string text) => Assert.Contains(text, Upgrade(code, "", "--reboot"), StringComparison.Ordinal);
    }

    [Fact]
    public void The_memory_of_all_VMs_of_a_host_must_fit_on_the_others()
    {
        (_cluster.VmCount, _cluster.FreeBytes) = (30, 60L << 30);
        Upgrade(ExitCode.Done, "", "--reboot", "--dry-run");

        _cluster.FreeBytes--;
        string said = Upgrade(ExitCode.Refused, "", "--reboot", "--dry-run");

        Assert.Contains("VM 'web-29': no node that accepts it has 4", said, StringComparison.Ordinal);
        Assert.DoesNotContain("web-28", said, StringComparison.Ordinal);
    }

    [Fact]
    public void The_suggested_command_restarts_a_VM_that_cannot_migrate()
    {
        _cluster.Refusal = "it has a device of its host";
        string[] next = Upgrade(ExitCode.Refused, "", "--reboot").Split("Next: kctl cluster ")[1].Trim().Split(' ');

        Assert.Contains("would restart VM 'web-01' with node b\n", _cluster.Expect(ExitCode.Done, "", [.. next, "--dry-run"]), StringComparison.Ordinal);
        Assert.Contains("VMs that cannot migrate: web-01", _cluster.Expect(ExitCode.Done, $"{Installs}, {Reboots}", next), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("upgrade")]
    [InlineData("reboot")]
    public void The_command_that_a_dry_run_suggests_is_a_dry_run_with_the_same_timeout(string verb)
    {
        _cluster.Refusal = "it has a device of its host";
        string[] words = verb == "reboot" ? [verb] : [verb, "--package", _cluster.Package("2.0"), "--reboot"];

        string next = _cluster.Expect(ExitCode.Refused, "", [.. words, "--dry-run", "--timeout", "2m"]).Split("Next: kctl cluster ")[1].Trim();

        Assert.Contains(" --timeout 2m", next, StringComparison.Ordinal);
        Assert.Contains("would restart VM 'web-01' with node b\n", _cluster.Expect(ExitCode.Done, "", next.Split(' ')), StringComparison.Ordinal);
    }

    [Fact]
    public void No_host_reboots_if_a_VM_that_stays_could_not_start_again()
    {
        _cluster.CanRestart = false;
        _cluster.Refusal = "it has a device of its host";

        Assert.Matches("could not start again", _cluster.Expect(ExitCode.Refused, "", "reboot", "--restart-vms"));
    }

    [Fact]
    public void The_VMs_of_a_cluster_with_two_feature_levels_are_checked_before_the_first_drain()
    {
        _cluster.C.Level = 21;
        _cluster.Refusal = "its network 'default' is of type nat";
        string[] words = ["upgrade", "--package", _cluster.Package("2.0", level: "21"), "--reboot"];

        Assert.Contains(
            "would check before the first reboot", _cluster.Expect(ExitCode.Done, "", [.. words, "--dry-run"]), StringComparison.Ordinal);
        Assert.Contains("--restart-vms", _cluster.Expect(ExitCode.Refused, Installs, words), StringComparison.Ordinal);
    }

    [Fact]
    public void A_daemon_before_the_last_release_is_refused_with_both_ways_before_anything_changes()
    {
        _cluster.C.Level = 19;

        Assert.All([Upgrade(ExitCode.Refused, ""), _cluster.Expect(ExitCode.Refused, "", "reboot")], said =>
            Assert.Matches("(?s)node c runs version 1.0, .*to 0.4.0 first.*or stop kcored on all hosts", said));
    }

    [Fact]
    public void A_host_whose_VM_has_not_moved_is_not_rebooted_and_leaves_maintenance_mode()
    {
        _cluster.IsTooBusy = true;
        Assert.Contains("VM 'web-01' is too busy", Upgrade(ExitCode.Partial, $"{Installs}, drain b, refill b", "--reboot"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("task b-1 is running: back up")]
    [InlineData("a disk of VM 'web-01' is being read through node b")]
    [InlineData("kctl restore (process 7) is running on node c")]
    public void Running_work_is_awaited(string work)
    {
        (_cluster.HasTask, _cluster.HasTransfer, _cluster.C.Job) = (work[0] == 't', work[0] == 'a', work[0] == 'k' ? "kctl restore (process 7)" : null);
        Assert.Contains($"after 20 s, {work}", Upgrade(ExitCode.TimedOut, ""), StringComparison.Ordinal);

        _cluster.OnPause = () => (_cluster.HasTask, _cluster.HasTransfer, _cluster.C.Job) = (false, false, null);
        Assert.Contains($"waiting: {work}", Upgrade(ExitCode.Done, Installs), StringComparison.Ordinal);
    }

    [Fact]
    public void A_host_whose_new_daemon_does_not_start_goes_back()
    {
        string said = _cluster.Expect(ExitCode.Refused, "install b, back b", "upgrade", "--package", _cluster.Package("2.0", "bad"));

        Assert.Contains("version 2.0 does not start on node b: kcored ends after each start", said, StringComparison.Ordinal);
        Assert.Contains("journal: Segmentation fault", said, StringComparison.Ordinal);
        Assert.Contains("node b runs version 1.0 again", said, StringComparison.Ordinal);
        Upgrade(ExitCode.Done, Installs);
    }

    [Fact]
    public void A_service_that_is_stopped_only_for_a_moment_keeps_the_new_package()
    {
        Array.ForEach(["inactive", "activating", "failed"], _cluster.B.PassingStates.Enqueue);
        Array.ForEach(["failed", "failed"], _cluster.C.PassingStates.Enqueue);
        Assert.Contains("the service kcored is failed", Upgrade(ExitCode.Refused, "install b, install c, back c"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_host_that_apt_has_not_changed_is_left_alone()
    {
        _cluster.B.LacksDependency = true;
        Assert.Contains("the installation failed on node b with exit code 100", Upgrade(ExitCode.Refused, ""), StringComparison.Ordinal);
    }

    [Fact]
    public void Hosts_without_a_daemon_get_a_corrected_package_first()
    {
        _cluster.A.Put("1.5", "bad");
        _cluster.C.Put("1.5", "bad");
        Assert.Contains("would install 2.0 on this host", Upgrade(ExitCode.Done, "", "--dry-run"), StringComparison.Ordinal);
        Upgrade(ExitCode.Done, "install a, install c, install b");
    }

    [Fact]
    public void A_rolling_reboot_needs_all_daemons()
    {
        _cluster.C.Put("1.5", "bad");
        Assert.Contains("kcored does not run on node c", _cluster.Expect(ExitCode.Refused, "", "reboot"), StringComparison.Ordinal);
    }

    [Fact]
    public void Other_programs_with_the_same_version_are_installed()
    {
        _cluster.Expect(ExitCode.Done, "", "upgrade", "--package", _cluster.Package("1.0"));
        string said = _cluster.Expect(ExitCode.Done, Installs, "upgrade", "--package", _cluster.Package("1.0", "other"));
        Assert.Contains("which has other programs with this version", said, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("20", Installs, "which is a downgrade from 1.0")]
    [InlineData("19", "", "the package has feature level 19")]
    [InlineData("", "", "the package has feature level 0")]
    public void A_downgrade_is_done_only_within_a_feature_level(string level, string done, string text)
    {
        ExitCode code = done.Length > 0 ? ExitCode.Done : ExitCode.Refused;
        Assert.Contains(text, _cluster.Expect(code, done, "upgrade", "--package", _cluster.Package("1.0~1", level: level)), StringComparison.Ordinal);
    }

    [Fact]
    public void Two_commands_do_not_run_at_once()
    {
        string? owner = null;
        _cluster.OnPause = () => owner ??= _cluster.B.LockOwner;
        Upgrade(ExitCode.Done, Installs);
        Assert.All(_cluster.Hosts, host => Assert.Null(host.LockOwner));

        // The first host has lost its lock in a reboot.
        _cluster.B.LockOwner = owner;
        Assert.Contains($"is running: process {Environment.ProcessId} on ", _cluster.Expect(ExitCode.Refused, "", "reboot"), StringComparison.Ordinal);
        Assert.Null(_cluster.A.LockOwner);
        _cluster.Expect(ExitCode.Done, "", "reboot", "--dry-run");

        _cluster.A.IsReachable = false;
        Assert.Contains($"is running: {owner}", _cluster.Expect(ExitCode.Refused, "", "reboot"), StringComparison.Ordinal);
    }

    [Fact]
    public void Any_host_with_the_repository_provides_the_packages_of_all_architectures()
    {
        Assert.Contains("--package is required", _cluster.Expect(ExitCode.Usage, "", "upgrade"), StringComparison.Ordinal);
        (_cluster.C.Repository, _cluster.B.Architecture) = ("2.0", "arm64");
        Assert.Contains("all nodes run version 2.0\n", _cluster.Expect(ExitCode.Done, Installs, "upgrade"), StringComparison.Ordinal);

        _cluster.C.Repository = "1.5";
        Assert.Contains("Next: kctl cluster upgrade --to 1.5", _cluster.Expect(ExitCode.Refused, "", "upgrade"), StringComparison.Ordinal);
        Assert.Contains("all nodes run version 1.5\n", _cluster.Expect(ExitCode.Done, Installs, "upgrade", "--to", " v1.5"), StringComparison.Ordinal);
        _cluster.Expect(ExitCode.Usage, "", "upgrade", "--to", "1.5; reboot");
    }

    public void Dispose() => _cluster.Dispose();

    private string Upgrade(ExitCode code, string done, params string[] flags) =>
        _cluster.Expect(code, done, ["upgrade", "--package", _cluster.Package("2.0"), .. flags]);
}
