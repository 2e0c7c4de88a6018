using System.Collections;
using System.Text;
using System.Text.Json;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>Databases have the records of all releases. Nodes of 0.4.0 also receive them, in migrations and for replicas.</summary>
public sealed class VmJsonTests
{
    private const string Least = """
        {"Id":"00000000000000000000000000000007","Name":"a","Cpus":1,"MemoryBytes":2,"DiskBytes":null,"Hypervisor":0,
        "Image":{"Asked":"","Format":null,"UserId":null,"GroupId":null,"Sha256":null,"Source":null},"Nics":[],"SshKeys":[],"UserData":null,
        "Restart":0,"IsWanted":false,"Phase":0,"KeepDisk":false,"CreatedAt":"1970-01-01T00:00:00+00:00","Starts":0,"Move":null,
        "IsRestarting":false,"InstanceId":null,"StopSeconds":null,"Machine":null,"Firmware":null,"DrainedFrom":null,"Continued":null,
        "RollbackSnapshot":null,"Protection":null,"Disks":null,"HasPorts":false,"Os":null,"Isos":null,"BootsFromIso":false}
        """;

    private const string Most = """
        {"Id":"00000000000000000000000000000007","Name":"a","Cpus":3,"MemoryBytes":4294967296,"DiskBytes":5,"Hypervisor":2,
        "Image":{"Asked":"/a","Format":"raw","UserId":1,"GroupId":2,"Sha256":"ab","Source":"/b"},
        "Nics":[{"Network":"n","Mac":"525400000001","Address":"10.0.0.9","Port":1,"Stage":2,"AllowSpoofing":true,"Model":"e1000",
        "PciAddress":"03.0","Vlans":"10,20-29","Number":1,"IsLinkDown":false}],"SshKeys":["a\u002Bb"],"UserData":"\u00FC\n","Restart":2,
        "IsWanted":true,"Phase":3,"KeepDisk":true,"CreatedAt":"2026-01-02T03:04:05.6+01:00","Starts":4,
        "Move":{"Attempt":"00000000000000000000000000000005","Peer":"0000000000000000000000000000000b","Stage":1,"IsLive":true,
        "Decision":null,"DrainedFrom":"0000000000000000000000000000000c","Guest":null,"IsReceived":true,"IsShutDown":true,
        "HasTpm":true},"IsRestarting":true,
        "InstanceId":"i","StopSeconds":6,"Machine":"m","Firmware":1,"DrainedFrom":"0000000000000000000000000000000d",
        "Continued":{"Pid":7,"StartTime":8,"BootedAt":"2026-01-02T00:00:00+00:00"},"RollbackSnapshot":"s",
        "Protection":{"Peer":"0000000000000000000000000000000e","Copy":"00000000000000000000000000000009","IsChosen":true,
        "IsAlone":true,"FlushedSinceBoot":"f"},
        "Disks":[{"Name":"d","Bytes":10,"Port":2,"Storage":"s","AttachedAt":null,"MissingStorage":null,"KeptAs":null}],
        "HasPorts":true,"Os":1,
        "Isos":[{"Asked":"i","Format":null,"UserId":null,"GroupId":null,"Sha256":null,"Source":null}],"BootsFromIso":true,
        "IsFirmwareRequested":true,"Predecessor":"0000000000000000000000000000000f",
        "Identity":{"Uuid":"00000000-0000-0000-0000-000000000001","Generation":"00000000-0000-0000-0000-000000000002"},
        "Description":"text","Labels":"k=v","SshKeysRevision":11,"PasswordHash":"!","NewName":"b",
        "Hardware":{"Machine":"q35","Uuid":null,"GenerationId":null,"Smbios":null,"Clock":null,"UefiLayout":null,"Tpm":null,
        "TpmVersion":null,"TpmStateVersion":null,"Bridges":null,"Disks":null,"BootDisk":"d"},
        "Processor":{"Model":"x","IsRequested":true,"Features":"avx"},"After":{"Vm":"c","Seconds":12},
        "Devices":[{"Kind":"usb","Id":"u","Name":"n","Place":"p","Model":null,"Serial":null,"Group":null,"HasData":false,
        "SectorBytes":null,"PhysicalSectorBytes":null,"Port":3,"IsLeaving":false}]}
        """;

    [Theory]
    [InlineData(Least)]
    [InlineData(Most)]
    public void A_released_record_keeps_its_members_and_their_values(string json)
    {
        Assert.Equal(MembersOf(Encoding.UTF8.GetBytes(json.ReplaceLineEndings(""))), MembersOf(VmJson.Write(Read(json))));

        static string[] MembersOf(byte[] record) =>
            [.. JsonElement.Parse(record).EnumerateObject().Select(member => member.ToString()).Order(StringComparer.Ordinal)];
    }

    /// <summary>Records are compared by their JSON, so a member that is not stored would not count as a change either.</summary>
    [Fact]
    public void Every_member_of_a_record_is_stored()
    {
        // Version 0.2.0 did not have the added members.
        VmRecord added = Read(Most) with { IsTunedForWindows = true, Storage = "a", MissingStorage = "b", Relocation = new("a", "c") };
        VmRecord most = VmJson.Read(VmJson.Write(added with { Twin = new("lan", "10.0.0.9", 4), IsTunedForLinux = true }))!;

        Assert.Empty(
            from member in typeof(VmRecord).GetProperties()
            where member.CanWrite && member.GetValue(most) is null or false or 0 or 0L or ICollection { Count: 0 }
            select member.Name);
    }

    [Theory]
    [InlineData("\"Cpus\":1,", "")]
    [InlineData("\"SshKeys\":[],", "")]
    [InlineData("\"SshKeys\":[]", "\"SshKeys\":null")]
    public void A_record_without_a_required_setting_is_damaged(string member, string instead) =>
        Assert.Null(Read(Least.Replace(member, instead, StringComparison.Ordinal)));

    private static VmRecord Read(string json) => VmJson.Read(Encoding.UTF8.GetBytes(json))!;
}
