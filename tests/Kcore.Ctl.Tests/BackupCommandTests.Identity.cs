using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Backups belong to a machine, whatever its name, and describe its cluster.</summary>
public sealed partial class BackupCommandTests
{
    private string[] Folders => [.. Directory.GetDirectories(Share).Select(folder => Path.GetFileName(folder)).Order(StringComparer.Ordinal)];

    [Fact]
    public void A_renamed_VM_continues_its_chain_in_a_folder_with_the_new_name()
    {
        string first = BackUp(0).File, name = Path.GetFileName(first);
        _daemon.Vms.Remove(Vm);
        _daemon.Vms["shop"] = "i1";
        Assert.Equal($"{first}\n", Run(0, "backup", "list", "shop", "--from", Share, "-o", "name").Out);

        Made next = BackUp("shop", Change(10), 1);

        Assert.Equal(["shop"], Folders);
        Assert.Equal(Path.Combine(Share, "shop", name), next.BasedOn);
        Assert.Equal(_content[next.File], Restore(Share, "shop"));
        Assert.Equal(_content[first], Restore(Share, "shop", "--backup", Path.GetFileNameWithoutExtension(name)));
    }

    [Fact]
    public void A_new_VM_with_an_old_name_gets_a_new_folder_and_the_old_one_is_moved_aside()
    {
        string old = BackUp(0, "--keep-daily", "1").File;
        _daemon.Instance = "i2";

        Made next = BackUp(1, "--keep-daily", "1");

        Assert.Null(next.BasedOn);
        Assert.Equal([Vm, $"{Vm}.i1"], Folders);
        AssertLeft(next.File);
        Assert.Equal(_content[old], Restore(Share, $"{Vm}.i1"));
    }

    [Fact]
    public void Two_VMs_that_swap_their_names_keep_their_chains()
    {
        _daemon.Vms["other"] = "i2";
        string one = Path.GetFileName(BackUp(0).File), two = Path.GetFileName(BackUp("other", Change(1), 0.1).File);
        (_daemon.Vms[Vm], _daemon.Vms["other"]) = ("i2", "i1");

        Made second = BackUp(1), first = BackUp("other", Change(11), 1.1);

        Assert.Equal([Vm, "other"], Folders);
        Assert.Equal((Path.Combine(Share, "other", one), Path.Combine(Share, Vm, two)), (first.BasedOn, second.BasedOn));
        Assert.Equal(_content[first.File], Restore(Share, "other"));
        Assert.Equal(_content[second.File], Restore(Share));
    }

    [Fact]
    public void The_disks_of_another_machine_replace_those_of_a_VM_only_if_the_user_insists()
    {
        BackUp(0);
        _daemon.Instance = "i2";
        _daemon.Requests.Clear();

        (ExitCode code, _, string error) = Run(0, "restore", "vm", Vm, "--from", Share, "--replace", "--force");

        Assert.Equal(ExitCodes.Of(ErrorCode.FailedPrecondition), code);
        Assert.Contains("belongs to another machine", error, StringComparison.Ordinal);
        Assert.Equal([$"GET {Routes.Vms}"], _daemon.Requests);

        // The next check is that of the state.
        string insisted = Run(0, "restore", "vm", Vm, "--from", Share, "--replace", "--other-machine").Error;
        Assert.Contains($"kctl restore vm {Vm} --from {Share} --replace --force --other-machine", insisted, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("table")]
    [InlineData("json")]
    public void A_restore_of_all_VMs_names_a_deleted_one_once_and_does_not_create_it(string format)
    {
        _daemon.Vms["gone"] = "i2";
        BackUp("gone", Change(0), 0);
        _daemon.Vms.Remove("gone");
        string last = BackUp(1).File;

        (ExitCode code, string output, string error) = Run(1, "restore", "vm", "--all", Vm, "--from", Share, "--as", "", "-o", format);

        Assert.True(code == ExitCode.Done, error);
        Assert.Single(_daemon.Requests, $"POST {Routes.Vms}");
        Assert.Equal(_content[last][0], File.ReadAllBytes(_daemon.RestoredOf(DiskDaemon.Disks[0])));
        IEnumerable<string> warnings = format == "json" ? JsonNode.Parse(output)!["warnings"]!.AsArray().Select(w => (string)w!) : error.Split('\n');
        Assert.Single(warnings, warning => warning.Contains("VM 'gone' was deleted", StringComparison.Ordinal));
        Assert.Single(warnings, warning => warning.Contains("no KVM", StringComparison.Ordinal));
        Assert.Equal(format == "json", error.Length == 0);
        Assert.Equal(format == "table", output.StartsWith("Plan, for the state of 2027-03-02", StringComparison.Ordinal));
    }

    [Fact]
    public void A_backup_of_all_VMs_leaves_out_those_of_checks_and_prints_the_released_members()
    {
        _daemon.Vms[$"{BootCheckNames.Prefix}1"] = "i2";

        Made made = BackUp("--all", Change(0), 0);

        Assert.Equal([Vm], Folders);
        Assert.Equal([new VmIdentity(Vm, "i1")], BackupRecord.Of(made.File).ClusterVms!.Value.AsEnumerable());
        Assert.Equal(
            ["vm", "file", "bytes", "readBytes", "consistency", "basedOn", "damaged", "notMerged", "backups", "totalBytes"],
            made.Json.AsObject().Select(member => member.Key));
    }

    [Fact]
    public void A_backup_waits_for_a_refusal_that_ends_by_itself()
    {
        int refusals = 3;
        Problem problem = Problem.Busy("web", "the VM is starting", Remedy.ListVms);
        _daemon.Override = request =>
            request.Contains($"{Routes.Disk}?", StringComparison.Ordinal) && refusals-- > 0 ? FakeDaemon.Refusal(problem) : null;

        Made made = BackUp(0);

        Assert.Equal("waiting, because the VM is starting\n", made.Error);
        AssertLeft(made.File);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_disk_from_a_backup_is_left_out_while_it_is_read_only(bool isReadOnly)
    {
        _daemon.DataDisk = "restored";
        File.WriteAllBytes(_daemon.FileOf("restored"), new byte[1 << 20]);
        string disks = $$"""
            {"disks":[{"name":"restored","vm":"{{Vm}}","node":"node-a","storage":"","path":"/d","readOnly":{{(isReadOnly ? "true" : "false")}}}],"missing":[]}
            """;
        _daemon.Override = request => request.StartsWith($"GET {Routes.Disks}?", StringComparison.Ordinal) ? FakeDaemon.Reply(disks) : null;

        string backup = BackUp(0).File;

        Assert.Equal(isReadOnly ? ["disk0"] : ["disk0", "restored"], StoredVm.Read(backup).Disks.AsEnumerable());
        Assert.Equal(!isReadOnly, File.Exists(BackupFolder.DiskOf(backup, "restored")));
    }

    [Fact]
    public void The_manifest_has_the_IPv6_prefix_that_the_cluster_has_chosen()
    {
        const string Prefix = "fd12:3456:789a:1::/64";
        JsonNode networks = JsonNode.Parse(Samples.Networks)!, detail = JsonNode.Parse(Samples.Network("Ready"))!;
        networks.AsArray().RemoveAt(1);
        (networks[0]!["spec"], detail["ipv6Cidr"]) = (JsonNode.Parse("""{"name":"private","type":"vxlan","ipv6":true}"""), Prefix);
        _daemon.Override = request => request.Split(' ', '?')[1] switch
        {
            Routes.Networks => FakeDaemon.Reply(networks.ToJsonString()),
            Routes.Networks + "/private" => FakeDaemon.Reply(detail.ToJsonString()),
            _ => null,
        };

        Assert.Equal(Prefix, Assert.Single(StoredVm.Read(BackUp(0).File).AllNetworks).Ipv6Prefix);
    }

    [Theory]
    [InlineData("list")]
    [InlineData("check")]
    public void Backups_are_listed_and_checked_without_a_daemon(string verb)
    {
        string backup = BackUp(0).File;

        Assert.Equal((ExitCode.Done, $"{backup}\n", ""), Kctl.Run("/nowhere", "backup", verb, Vm, "--from", Share, "-o", "name"));
    }
}
