using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit.Imports;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Tests.Imports;

/// <summary>An imported guest finds its boot disk and its network, or the plan says what to do.</summary>
public sealed class ImportBootTests
{
    private const string Hardware = "</VirtualHardwareSection>", Console = "kctl console vm db --graphical";
    private const string Efi = "<Config key='firmware' value='efi'/>";

    /// <summary>The second disk is on SATA, and has the id 9.</summary>
    private static string TwoControllers => Descriptions.Ovf
        .Swap("<Parent>3</Parent><AddressOnParent>1<", "<InstanceID>9</InstanceID><Parent>4</Parent><AddressOnParent>1<")
        .With("<Item><ResourceType>20</ResourceType><InstanceID>4</InstanceID><ResourceSubType>AHCI</ResourceSubType></Item>", Hardware);

    [Theory]
    [InlineData("ovmf", "pvscsi", "ahci ahci")]
    [InlineData("ovmf", "lsi", "ahci ahci")]
    [InlineData("ovmf", "megasas", "ahci ahci")]
    [InlineData("ovmf", "virtio-scsi-pci", "virtio-scsi ahci")]
    [InlineData("seabios", "pvscsi", "pvscsi ahci")]
    [InlineData("seabios", "lsi53c810", "ahci ahci")]
    public void The_boot_disk_of_Proxmox_gets_a_controller_that_the_firmware_knows(string bios, string controller, string expected) =>
        Assert.Equal(expected, Plans.Of($"{Descriptions.Proxmox}bios: {bios}\nscsihw: {controller}").Controllers());

    [Fact]
    public void The_same_table_holds_for_libvirt_and_OVF()
    {
        ImportPlan domain = Plans.Of(Descriptions.Libvirt.Swap("<os>", "<os firmware='efi'>").Swap("virtio-scsi", "vmpvscsi"));

        Assert.Equal(("ahci virtio-blk", "ahci ahci"), (domain.Controllers(), Plans.Of(Descriptions.Ovf.With(Efi, Hardware)).Controllers()));
        Assert.Equal(["kctl set vm db --controller virtio-scsi"], domain.Advises("SATA instead of 'pvscsi'"));
    }

    [Theory]
    [InlineData("sata1", "ahci pvscsi")]
    [InlineData("sata1;scsi1", "ahci ahci")]
    public void Only_a_disk_in_the_boot_order_loses_its_controller(string order, string expected) =>
        Assert.Equal(expected, Plans.Of($"{Descriptions.Proxmox}bios: ovmf\nscsihw: pvscsi\nboot: order={order}").Controllers());

    [Theory]
    [InlineData("winXPProGuest", "ide ide")]
    [InlineData("winNetStandardGuest", "ide ide")]
    [InlineData("Windows2003_64", "ide ide")]
    [InlineData("windows2019srv_64Guest", "ahci ahci")]
    public void A_Windows_without_a_driver_for_SATA_gets_IDE(string os, string expected) => Assert.Equal(
        expected,
        Plans.Of(Descriptions.Ovf.Swap("VirtualSCSI", "lsilogic").With($"<OperatingSystemSection osType='{os}'/>", "</VirtualSystem>")).Controllers());

    [Theory]
    [InlineData("win7", "ovmf", "other", "localtime")]
    [InlineData("win7", "seabios", "windows", null)]
    [InlineData("win10", "ovmf", "windows", null)]
    public void Windows_7_with_UEFI_gets_no_Hyper_V_and_keeps_its_clock(string type, string bios, string os, string? clock)
    {
        CreateVmRequest vm = Plans.Of($"{Descriptions.Proxmox}ostype: {type}\nbios: {bios}").Request;

        Assert.Equal((os, clock), (vm.Os, vm.Hardware!.Clock));
    }

    [Fact]
    public void The_boot_disk_follows_the_option_or_the_BootOrderSection_or_is_named_as_a_guess()
    {
        ImportPlan guessed = Plans.Of(TwoControllers), chosen = Plans.Of(TwoControllers, new ImportChoices { BootDisk = "disk1" });
        ImportPlan ordered = Plans.Of(TwoControllers.With("<BootOrderSection instanceId='9' type='disk'/>", "</VirtualSystem>"));

        Assert.Equal(("pvscsi ahci", "ahci pvscsi", "ahci pvscsi"), (guessed.Controllers(), chosen.Controllers(), ordered.Controllers()));
        Assert.Equal(["kctl set vm db --boot-disk disk1"], guessed.Advises("names no boot disk"));
        Assert.DoesNotContain(chosen.BeforeStart.Concat(ordered.BeforeStart), a => a.Text.Contains("boot disk", StringComparison.Ordinal));
        Assert.Throws<ProblemException>(() => Plans.Of(TwoControllers, new ImportChoices { BootDisk = "disk7" }));
    }

    [Fact]
    public void Missing_boot_entries_a_new_TPM_and_the_properties_of_an_appliance_have_a_way_out()
    {
        ImportPlan plan = Plans.Of(Descriptions.Ovf
            .With($"{Efi}<Item><ResourceType>1</ResourceType><ResourceSubType>vmware.vtpm</ResourceSubType></Item>", Hardware)
            .With("<ProductSection><Property key='password' userConfigurable='true'/><Property key='fixed'/></ProductSection>", "</VirtualSystem>"));

        Assert.All(["Boot From File", "recovery key", "properties password, which"], text => Assert.Equal([Console], plan.Advises(text)));
    }

    [Fact]
    public void A_VM_that_arrives_as_it_was_gets_only_the_advice_on_spoofing() =>
        Assert.Equal(["kctl set vm db --allow-spoofing"], Assert.Single(Plans.Of(Descriptions.Proxmox).BeforeStart).Commands.ToArray());

    [Fact]
    public void Variables_that_are_left_out_need_no_old_firmware()
    {
        string text = $"{Descriptions.Proxmox}bios: ovmf\nefidisk0: a:b";
        var without = new ImportChoices { Files = ImportChoices.Pairs("--file", ["efidisk0=none"]) };

        Assert.Equal(("2m", null), (Plans.Of(text).Request.Hardware!.UefiLayout, Plans.Of(text, without).Request.Hardware!.UefiLayout));
    }

    [Theory]
    [InlineData("192", "12.0", "net0 from ens192 to ens18")]
    [InlineData("-1", "12.0", "net0 to ens18")]
    [InlineData("17", "11.0", null)]
    public void A_NIC_of_VMware_keeps_its_slot_or_has_its_new_name_announced(string slot, string address, string? renaming)
    {
        ImportPlan plan = Plans.Of(Descriptions.Ovf.With($"<Config key='slotInfo.pciSlotNumber' value='{slot}'/>", "<Connection>"));

        Assert.Equal(address, plan.Request.Nics!.Value[0].PciAddress);
        Assert.Equal(renaming is null ? 0 : 1, plan.BeforeStart.Count(a => a.Text.StartsWith($"Linux renames {renaming}", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_NIC_of_VirtualBox_keeps_its_name_and_its_cable()
    {
        ImportPlan plan = Plans.Of(Descriptions.Ovf.With(
            "<Machine><Hardware><Network><Adapter slot='0'/><Adapter slot='1' enabled='true' cable='false'/></Network></Hardware></Machine>",
            "</VirtualSystem>"));

        Assert.Equal(("q35", "08.0", "down"), (plan.Request.Hardware!.Machine, plan.Request.Nics!.Value[0].PciAddress, plan.Request.Nics.Value[0].Link));
        Assert.DoesNotContain(plan.BeforeStart, a => a.Text.Contains("renames", StringComparison.Ordinal));
    }

    [Fact]
    public void The_firewall_of_Proxmox_is_named_as_lost_with_its_replacement() =>
        Assert.Contains("net0: the firewall of Proxmox; a firewall group can replace its rules (kctl create group)", Plans.Of(Descriptions.Proxmox).Lost);

    [Fact]
    public void A_link_that_was_down_stays_down() => Assert.All(
        [
            Descriptions.Proxmox.With("link_down=1,", "firewall=1"),
            Descriptions.Libvirt.With("<link state='down'/>", "</interface>"),
            Descriptions.Ovf.With("<AutomaticAllocation>false</AutomaticAllocation>", "<Connection>"),
        ],
        text =>
        {
            ImportPlan plan = Plans.Of(text);
            Assert.Equal("down", plan.Request.Nics!.Value[0].Link);
            Assert.Equal([$"kctl set vm db --link up --network {Descriptions.Mac}"], plan.Advises("link of net0"));
        });

    [Fact]
    public void Without_networks_the_only_NIC_is_disconnected()
    {
        ImportPlan plan = Plans.Of(Descriptions.Proxmox, new ImportChoices { Networks = ImportChoices.Pairs("--network", ["none"]) });

        Assert.Equal(new VmNicRequest { Network = "default", Link = "down" }, Assert.Single(plan.Request.Nics!.Value));
    }

    [Fact]
    public void The_user_chooses_the_CPU_type_and_the_MACs()
    {
        string text = $"{Descriptions.Proxmox}net1: e1000=02:00:00:00:00:01,bridge=br0\nnet2: e1000=02:00:00:00:00:02,bridge=br0";
        CreateVmRequest vm = Plans.Of(text, new ImportChoices { CpuType = "host", Macs = ["new", "02:00:00:00:00:09"] }).Request;

        Assert.Equal("host", vm.CpuType);
        Assert.Equal([null, "02:00:00:00:00:09", "02:00:00:00:00:02"], vm.Nics!.Value.Select(n => n.MacAddress));
    }

    [Fact]
    public void Harmless_losses_come_last_and_are_counted()
    {
        ImportPlan plan = Plans.Of(
            Descriptions.Ovf.With("<Config key='powerOpInfo.resetType' value='soft'/><Config key='nestedHVEnabled' value='true'/>", Hardware));

        Assert.Equal(["nestedHVEnabled", "uuid", "powerOpInfo.resetType"], plan.Lost);
        Assert.Equal((2, null), (plan.HarmlessLosses, plan.Request.Hardware!.Uuid));
    }

    [Fact]
    public void Settings_that_change_the_life_of_the_guest_are_named()
    {
        ImportPlan domain = Plans.Of(Descriptions.Libvirt
            .With("<currentMemory unit='MiB'>160</currentMemory>", "<os>").With("<boot dev='network'/><boot dev='hd'/>", "</os>")
            .With("portgroup='dmz' ", "bridge='br0'"));
        ImportPlan config = Plans.Of($"{Descriptions.Proxmox}ide0: local:vm-100-cloudinit,media=cdrom\nboot: order=net0;hostpci0;scsi1");

        domain.Changed.Says("currentMemory");
        domain.Lost.Says("booting from the network");
        config.Lost.Says("booting from the network");
        config.Lost.Says("the drive of cloud-init");
        Assert.Empty(domain.Advises("port group 'dmz'").Concat(config.Advises("cloud-init.disabled")).Concat(config.Advises("boot from hostpci0")));
    }

    [Fact]
    public void The_version_of_a_TPM_state_is_found_at_any_offset()
    {
        for (int seed = 0; seed < 50; seed++)
        {
            var random = new Random(seed);
            byte version = (byte)random.Next(1, 9);
            byte[] before = new byte[random.Next(5000)];

            Assert.Equal(version, FirmwareState.TpmVersionIn([.. before, 0, version, 0xAB, 0x36, 0x47, 0x23, 0, 1]));
            Assert.Null(FirmwareState.TpmVersionIn(before));
        }
    }
}
