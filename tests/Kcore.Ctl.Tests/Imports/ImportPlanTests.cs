using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit.Imports;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Tests.Imports;

public sealed class ImportPlanTests
{
    private static readonly string[] Formats = [Descriptions.Proxmox, Descriptions.Libvirt, Descriptions.Ovf];

    [Theory]
    [InlineData("pc", "05.0/02.0", "", "QM00007")]
    [InlineData("pc-q35-8.1+pve1", "1e.0/04.0/02.0", "1e.0/01.0/", "QM00015")]
    public void Devices_of_Proxmox_keep_their_places(string machine, string scsi, string bus, string serial)
    {
        CreateVmRequest vm = Plan($"{Descriptions.Proxmox}machine: {machine}\n[before]\nmemory: 999").Request;

        HasDisks(
            vm,
            new("disk0", "virtio-scsi") { PciAddress = scsi, Unit = 1, DeviceId = "drive-scsi1" },
            new("disk1", "ahci") { PciAddress = $"{bus}07.0", Target = 1, Serial = serial });
        Assert.Equal(($"{bus}12.0", "A,B", 192L << 20), (vm.Nics!.Value[0].PciAddress, vm.Hardware!.Smbios!.Serial, vm.MemoryBytes!.Value));
    }

    [Theory]
    [InlineData("", null)]
    [InlineData(",backup=1", null)]
    [InlineData(",backup=0", false)]
    [InlineData(",backup=no", false)]
    public void A_disk_that_Proxmox_leaves_out_of_backups_stays_out(string option, bool? backup)
    {
        ImportPlan plan = Plans.Of(Descriptions.Proxmox.Swap("vm-100-disk-1", $"vm-100-disk-1{option}"));

        Assert.Equal(backup, Assert.Single(plan.Request.Disks!.Value).Backup);
    }

    [Fact]
    public void Devices_of_libvirt_keep_their_places_behind_bridges()
    {
        CreateVmRequest vm = Plan(Descriptions.Libvirt).Request;

        HasDisks(
            vm,
            new("disk0", "virtio-scsi") { PciAddress = "02.1/00.0", Target = 0, Unit = 1, DeviceId = "drive-scsi0-0-0-1" },
            new("disk1", "virtio-blk") { PciAddress = "05.0", Serial = "DATA" });
        Assert.Equal("02.0/00.0", vm.Nics!.Value[0].PciAddress);
    }

    [Theory]
    [InlineData("VirtualSCSI", "pvscsi")]
    [InlineData("lsilogicsas", "mptsas")]
    [InlineData("buslogic", "ahci")]
    public void Disks_of_an_appliance_share_their_controller(string was, string now) => HasDisks(
        Plan(Descriptions.Ovf.Replace("VirtualSCSI", was, StringComparison.Ordinal)).Request,
        new("disk0", now) { PciAddress = "05.0", Target = 0 },
        new("disk1", now) { PciAddress = "05.0", Target = 1 });

    [Fact]
    public void The_way_in_which_a_file_was_saved_changes_nothing()
    {
        for (int seed = 0; seed < 90; seed++)
        {
            var random = new Random(seed);
            string text = Formats[seed % Formats.Length], end = random.GetItems<string>(["\n", "\r\n", "\r", " \t\n\n "], 1)[0];
            Encoding encoding = random.GetItems<Encoding>([Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode], 1)[0];
            string[] lines = text.Split('\n');
            random.Shuffle(text == Descriptions.Proxmox ? lines : []);

            string saved = TextDecoder.Decode([.. encoding.Preamble, .. encoding.GetBytes(end + string.Join(end, lines))]);

            Assert.Equal(Json(Plan(text)), Json(Plan(saved)));
        }
    }

    [Theory]
    [InlineData(0, "name: db", "\nnovel: 1")]
    [InlineData(0, "iothread=1", ",novel=1")]
    [InlineData(0, "bridge=br0", ",novel=1")]
    [InlineData(1, "<os>", "<novel/>")]
    [InlineData(1, "<devices>", "<novel/>")]
    [InlineData(1, "<driver ", "novel='1' ")]
    [InlineData(2, "</Connection>", "<novel/>")]
    [InlineData(2, "<VirtualHardwareSection>", "<Config key='novel'/>")]
    public void An_unknown_setting_is_named(int format, string after, string added) => Assert.Single(
        Plan(Formats[format].Replace(after, after + added, StringComparison.Ordinal)).Lost, line => line.Contains("novel", StringComparison.Ordinal));

    [Fact]
    public void A_lost_password_is_not_shown() => Assert.Contains("cipassword", Plan($"{Descriptions.Proxmox}cipassword: secret").Lost);

    [Theory]
    [InlineData(0, "memory: 192", "memory: much", "must be a number")]
    [InlineData(0, "memory: 192", "memory 192", "line 3")]
    [InlineData(0, "name: db", ".encoding = \"UTF-8\"\nconfig.version = \"8\"", "a .vmx file")]
    [InlineData(1, "<domain ", "<!DOCTYPE d [<!ENTITY e 'x'>]><domain ", "entities")]
    [InlineData(1, "</domain>", "", "incomplete")]
    [InlineData(1, "x86_64", "s390x", "is for s390x")]
    [InlineData(2, "<Envelope ", "<!DOCTYPE d [<!ENTITY e SYSTEM 'other.txt'>]><Envelope ", "entities")]
    [InlineData(2, "boot.vmdk", "..%2Fother.raw", "not a file beside it")]
    [InlineData(2, "boot.vmdk", "/srv/other.raw", "not a file beside it")]
    public void A_wrong_description_is_refused_with_the_cause(int format, string part, string wrong, string cause) =>
        Refuses(cause, Formats[format].Replace(part, wrong, StringComparison.Ordinal));

    [Fact]
    public void Descriptions_have_limits()
    {
        Refuses("32 levels", string.Concat(Enumerable.Repeat("<a>", XmlSettings.DepthMax + 1)));
        Refuses("20000 nodes", "<a>" + string.Concat(Enumerable.Repeat("<b/>", XmlSettings.NodesMax)));
        Refuses("1000 settings", string.Concat(Enumerable.Range(0, ProxmoxText.KeysMax + 1).Select(i => $"key{i}: 1\n")));
    }

    [Theory]
    [InlineData("BR0=a", "a br0.20")]
    [InlineData("br0.20=b a", "a b")]
    [InlineData("net0=none br0=a net1=c", "c")]
    public void Networks_are_chosen_by_NIC_then_by_bridge_with_its_VLAN(string flags, string networks)
    {
        ImportPlan plan = Plan($"{Descriptions.Proxmox}net1: e1000,bridge=br0,tag=20", flags.Split(' '));

        Assert.Equal(networks, string.Join(' ', plan.Request.Nics!.Value.Select(n => n.Network)));
    }

    [Theory]
    [InlineData("trunks=20-29;10", "lan", "10,20-29", null)]
    [InlineData("trunks=10", "private", null, "net1: the trunk with the VLANs 10, because it needs a bridge network in the LAN")]
    [InlineData("trunks=10;x", "lan", null, "net1: its trunk, because 'x' is no VLAN")]
    public void A_trunk_of_Proxmox_is_kept_or_named_as_lost(string setting, string network, string? vlans, string? loss)
    {
        ImportPlan plan = Plan($"{Descriptions.Proxmox}net1: e1000,bridge=br1,{setting}", $"br1={network}");

        Assert.Equal(vlans, plan.Request.Nics!.Value[1].Vlans);
        Assert.Equal(loss, plan.Lost.Find(line => line.StartsWith("net1", StringComparison.Ordinal))?[..loss!.Length]);
    }

    [Theory]
    [InlineData("<vlan trunk='yes'><tag id='42'/></vlan>", "br0", "42")]
    [InlineData("<vlan><tag id='42'/><tag id='7' nativeMode='tagged'/></vlan>", "br0", "7,42")]
    [InlineData("<vlan trunk='yes'><tag id='42'/><tag id='7' nativeMode='untagged'/></vlan>", "br0.7", "42")]
    [InlineData("<vlan><tag id='42'/></vlan>", "br0.42", null)]
    public void The_tags_of_libvirt_name_a_trunk_or_a_VLAN(string element, string network, string? vlans)
    {
        VmNicRequest nic = ForeignVm.Read(Descriptions.Libvirt.Replace("</interface>", $"{element}</interface>", StringComparison.Ordinal)).Nics[0].Nic;

        Assert.Equal((network, vlans), (nic.Network, nic.Vlans));
    }

    private static void Refuses(string cause, string text) =>
        Assert.Contains(cause, Assert.Throws<ProblemException>(() => Plan(text)).Message, StringComparison.Ordinal);

    private static void HasDisks(CreateVmRequest vm, params DiskHardware[] disks) => Assert.Equal(disks, vm.Hardware!.Disks!.Value.ToArray());

    private static string Json(ImportPlan plan) => JsonSerializer.Serialize(plan.Request, ApiJson.Default.CreateVmRequest);

    private static ImportPlan Plan(string text, params string[] networks)
    {
        var vm = ForeignVm.Read(text);
        var choices = new ImportChoices { Networks = ImportChoices.Pairs("--network", networks), TrunkNetworks = ["lan"] };
        choices.ApplyTo(vm);
        return new ImportPlan(vm, choices, [.. vm.Disks.Select(_ => ByteSize.GiB)]);
    }
}
