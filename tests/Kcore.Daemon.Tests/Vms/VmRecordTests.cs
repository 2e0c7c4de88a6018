using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Tests.Vms;

public sealed class VmRecordTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-vm-record-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void A_record_survives_being_stored()
    {
        VmRecord record = VmSample.Record with
        {
            Spec = VmSample.Spec with { UserData = "#!/bin/sh\necho ü", Restart = VmRestart.Never },
            Phase = VmPhase.Deleting,
            KeepDisk = true,
            Nics = VmSample.Record.Nics.SetItem(0, VmSample.Record.Nics[0] with { AllowSpoofing = true, Vlans = VlanList.Read("10,20-29").List }),
            IsRestarting = true,
            Starts = 3,
            StopSeconds = 300,
            Machine = "pc-q35-7.2",
            Firmware = VmFirmware.Bios,
            IsFirmwareRequested = true,
            Os = GuestSystem.Windows,
            Isos = [new VmImage("/srv/win.iso", null, new PathCaller(0, 0), new string('b', 64), "/srv/win.iso"), new VmImage("drivers", null, null)],
            BootsFromIso = true,
            DrainedFrom = TestFacts.B,
            Disks = [new VmDisk("data", 5L << 30, 3) { Storage = "fast", MissingStorage = "large", KeptAs = "web-01-data" }],
            HasPorts = true,
            Move = new VmMove(5, TestFacts.C, MoveStage.Copying) { DrainedFrom = TestFacts.A, IsShutDown = true, HasTpm = true },
        };
        Assert.Equal(record, VmJson.Read(VmJson.Write(record)));
    }

    [Fact]
    public void A_usual_VM_looks_to_other_nodes_as_in_earlier_versions()
    {
        string json = Encoding.UTF8.GetString(VmJson.Write(VmSample.Record with { Firmware = VmFirmware.Uefi, Move = new VmMove(5, TestFacts.C, MoveStage.Copying) }));
        Assert.Contains("\"Disks\":null", json, StringComparison.Ordinal);
        Assert.All(["IsFirmwareRequested", "HasTpm"], field => Assert.DoesNotContain(field, json, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("null")]
    [InlineData("{\"Id\":\"xyz\"}")]
    public void A_damaged_record_is_skipped(string json) => Assert.Null(VmJson.Read(Encoding.UTF8.GetBytes(json)));

    [Theory]
    [InlineData("{\"Id\":\"7\",\"Name\":\"web-01\",\"Cpus\":", "web-01")]
    [InlineData("{\"Image\":{\"Name\":\"x\"},\"Name\":\"web-01\"}", "web-01")]
    [InlineData("{\"Name\":\"../images\"}", null)]
    [InlineData("{\"Name\":3}", null)]
    [InlineData("{\"Name", null)]
    [InlineData("", null)]
    public void The_name_of_a_damaged_record_is_read_if_it_is_valid(string json, string? name) => Assert.Equal(name, VmJson.ReadName(7, Encoding.UTF8.GetBytes(json))?.Name);

    [Fact]
    public void Of_two_VMs_of_one_name_only_the_first_is_stored_and_a_restart_finds_it()
    {
        string path = Path.Combine(_directory, "state.db");
        using (StateDatabase database = StateDatabase.Open(path))
        {
            var table = new VmTable(database);
            Assert.NotNull(table.Change(now => now.Find("web-01") is null ? VmSample.Record : null));
            Assert.Null(table.Change(now => now.Find("web-01") is null ? VmSample.Record with { Id = 8 } : null));
        }

        using StateDatabase again = StateDatabase.Open(path);
        var found = new VmTable(again);
        Assert.Equal(VmSample.Record, Assert.Single(found.Current.Current.Records.Values));

        // A late change of a deleted VM must not affect a new VM with the same name.
        found.Remove(VmSample.Record);
        found.Change(_ => VmSample.Record with { Id = 8 });
        Assert.Null(found.Change(VmSample.Record, v => v.With(s => s with { Cpus = 9 })));
        Assert.Equal(2, found.Current.Current.Find("web-01")!.Spec.Cpus);
    }

    [Fact]
    public void Applying_the_same_manifest_again_changes_nothing()
    {
        CreateVmRequest asked = VmSample.Request with
        {
            Cpu = 2,
            MemoryBytes = 2L << 30,
            StorageSizeBytes = 10L << 30,
            Nics = [new VmNicRequest { Network = "private" }, new VmNicRequest()],
        };
        VmComparison same = VmComparison.Of(VmSample.Record, asked, VmRequest.Check(asked, new PathCaller(0, 0)));
        Assert.Empty(same.Changed);
        Assert.Empty(same.Immutable);
    }

    [Fact]
    public void User_data_that_an_earlier_version_stored_with_tabs_is_unchanged()
    {
        VmRecord stored = VmSample.Record.With(s => s with { UserData = "#cloud-config\na: b\t# c\n" });
        CreateVmRequest asked = VmSample.Request with { UserData = stored.Spec.UserData };

        Assert.DoesNotContain("userData", VmComparison.Of(stored, asked, VmRequest.Check(asked, new PathCaller(0, 0))).Immutable);
    }

    [Fact]
    public void A_changed_manifest_names_the_fields_that_change_and_those_that_cannot()
    {
        CreateVmRequest asked = VmSample.Request with
        {
            Cpu = 4,
            DesiredState = "stopped",
            Restart = "always",
            Nics = [new VmNicRequest { Network = "other" }],
            Disks = [new VmDiskRequest { Image = "ubuntu-24.04" }],
        };
        VmComparison difference = VmComparison.Of(VmSample.Record, asked, VmRequest.Check(asked, null));
        Assert.Equal(["cpu", "restart", "desiredState"], difference.Changed.ToArray());
        Assert.Equal(["disks"], difference.Immutable.ToArray());
        VmRecord changed = difference.Apply(VmSample.Record);
        Assert.Equal((4, VmRestart.Always, false), (changed.Spec.Cpus, changed.Spec.Restart, changed.IsWanted));
    }

    [Fact]
    public void The_event_of_a_change_has_only_the_fields_of_its_command()
    {
        VmRecord before = VmSample.Record with { Machine = "pc-q35-7.2" };
        VmRecord after = before with
        {
            Spec = VmSample.Spec with { Cpus = 4, MemoryBytes = 1L << 30, PasswordHash = "!" },
            Protection = new VmProtection(TestFacts.B, 1) { IsChosen = true },
            Machine = "pc-q35-10.0",
            Isos = [new VmImage("rescue", null, null)],
            BootsFromIso = true,
            IsWanted = false,
        };
        Assert.Equal(
            "high availability: off → on, with the replica on node-b; CPUs: 2 → 4; machine: pc-q35-7.2 → pc-q35-10.0; ISO files: none → rescue; boot: "
                + "disk → iso; "
                + "desired state: running → stopped; password: none → removed",
            ChangeText.Of(ChangedSettings.Of(
                before, after, ["copyOn", "cpu", "restart", "machine", "isos", "boot", "desiredState", "password"], _ => "node-b")));
    }

    [Fact]
    public void The_address_of_a_NIC_can_change_and_its_MAC_cannot()
    {
        string[] Immutable(VmNicRequest nic)
        {
            CreateVmRequest asked = VmSample.Request with { Nics = [nic] };
            return [.. VmComparison.Of(VmSample.Record, asked, VmRequest.Check(asked, null)).Immutable];
        }

        Assert.Empty(Immutable(new VmNicRequest { Network = "private", MacAddress = "52:54:00:00:00:01", Ip = "10.250.0.9" }));
        Assert.Empty(Immutable(new VmNicRequest { Network = "private", Ip = "10.250.0.10" }));
        Assert.Equal(["nics"], Immutable(new VmNicRequest { Network = "default", MacAddress = "52:54:00:00:00:02" }));
    }

    [Fact]
    public void A_VM_of_a_cloud_image_gets_drives_with_its_first_ISO_file_and_keeps_them_when_it_is_ejected()
    {
        VmImage iso = new("/srv/rescue.iso", null, null, new string('c', 64));
        VmRecord with = new VmComparison(VmSample.Record).AndDrives([iso], bootsFromIso: true).Apply(VmSample.Record);
        Assert.Equal((GuestSystem.Linux, true, iso), (with.Os, with.BootsFromIso, Assert.Single(with.Isos)));
        Assert.Empty(new VmComparison(with).AndDrives([iso with { Sha256 = null }]).Changed);
        Assert.Equal("isos", Assert.Single(new VmComparison(with).AndDrives([iso with { Sha256 = new string('d', 64) }]).Changed));
        VmRecord ejected = new VmComparison(with).AndDrives([]).Apply(with);
        Assert.Equal((GuestSystem.Linux, 0), (ejected.Os, ejected.Isos.Length));
    }

    [Fact]
    public void A_start_of_a_VM_that_is_being_stopped_first_ends_the_present_hypervisor()
    {
        VmRecord stopping = VmSample.Record with { IsWanted = false, Starts = 3 };

        VmRecord byCommand = stopping.Started();
        VmRecord byManifest = new VmComparison(stopping).AndState(isWanted: true).Apply(stopping);

        Assert.Equal((true, true, 4), (byCommand.IsWanted, byCommand.IsRestarting, byCommand.Starts));
        Assert.Equal(byCommand, byManifest);
        Assert.False(VmSample.Record.Started().IsRestarting);
    }

    [Fact]
    public void The_time_for_a_stop_counts_only_once()
    {
        VmRecord stopping = VmSample.Record with { IsWanted = false, StopSeconds = 300 };

        Assert.Equal(TimeSpan.FromMinutes(5), stopping.StopLimit);
        Assert.Equal(TimeSpan.FromSeconds(90), stopping.Started().StopLimit);

        VmRecord restarted = VmSample.Record with { StopSeconds = 0 };
        Assert.Equal(TimeSpan.FromSeconds(90), new VmComparison(restarted).AndState(isWanted: false).Apply(restarted).StopLimit);
    }
}
