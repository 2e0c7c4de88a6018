namespace Kcore.TestKit.Imports;

/// <summary>The VM <c>db</c> with two disks and a NIC on <c>br0</c>, in each format that can be imported.</summary>
public static class Descriptions
{
    public const string Uuid = "3f1c2a9e-5b7d-4c11-9a60-0d2e8f4b6c73", Mac = "52:54:00:ab:cd:01";

    public const string Proxmox = $"""
        name: db
        boot: order=ide2;scsi1;net0
        memory: 192
        ostype: l26
        ide2: none,media=cdrom
        sata1: local-lvm:vm-100-disk-1,size=2M
        scsi1: local:100/vm-100-disk-0.qcow2,iothread=1,size=2M
        scsihw: virtio-scsi-single
        net0: virtio={Mac},bridge=br0,firewall=1
        smbios1: uuid={Uuid},base64=1,serial=QSxC
        tags: shop;eu

        """;

    public const string Libvirt = $"""
        <domain type='kvm'>
          <name>db</name>
          <uuid>{Uuid}</uuid>
          <memory unit='MiB'>192</memory>
          <os><type arch='x86_64' machine='q35'>hvm</type></os>
          <devices>
            <controller type='pci' index='1' model='pcie-root-port'><address type='pci' bus='0x00' slot='0x02' function='0x0'/></controller>
            <controller type='pci' index='2' model='pcie-root-port'><address type='pci' bus='0x00' slot='0x02' function='0x1'/></controller>
            <controller type='scsi' index='0' model='virtio-scsi'><address type='pci' bus='0x02' slot='0x00'/></controller>
            <disk type='file'><source file='/old/host/data.raw'/><target dev='vda' bus='virtio'/><serial>DATA</serial></disk>
            <disk type='file'>
              <driver type='qcow2'/><source file='/old/host/boot.qcow2'/><target dev='sdb' bus='scsi'/><boot order='1'/>
              <address type='drive' controller='0' bus='0' target='0' unit='1'/>
            </disk>
            <interface type='bridge'>
              <mac address='{Mac}'/><source bridge='br0'/><model type='virtio'/><address type='pci' bus='0x01' slot='0x00'/>
            </interface>
          </devices>
        </domain>
        """;

    public const string Ovf = $"""
        <Envelope xmlns='http://schemas.dmtf.org/ovf/envelope/1' xmlns:o='http://schemas.dmtf.org/ovf/envelope/1'>
          <References><File o:id='f1' o:href='boot.vmdk'/><File o:id='f2' o:href='data.vmdk'/></References>
          <DiskSection>
            <Disk o:diskId='d1' o:fileRef='f1' o:capacity='2' o:capacityAllocationUnits='byte * 2^20'/>
            <Disk o:diskId='d2' o:fileRef='f2' o:capacity='2097152'/>
          </DiskSection>
          <VirtualSystem o:id='db'>
            <VirtualHardwareSection>
              <Item><ResourceType>4</ResourceType><AllocationUnits>MegaBytes</AllocationUnits><VirtualQuantity>192</VirtualQuantity></Item>
              <Item><ResourceType>6</ResourceType><InstanceID>3</InstanceID><ResourceSubType>VirtualSCSI</ResourceSubType></Item>
              <Item><ResourceType>17</ResourceType><Parent>3</Parent><AddressOnParent>1</AddressOnParent><HostResource>ovf:/disk/d2</HostResource></Item>
              <Item><ResourceType>17</ResourceType><Parent>3</Parent><AddressOnParent>0</AddressOnParent><HostResource>ovf:/disk/d1</HostResource></Item>
              <Item><ResourceType>10</ResourceType><ResourceSubType>VmxNet3</ResourceSubType><Connection>br0</Connection><Address>{Mac}</Address></Item>
              <Config key='uuid' value='{Uuid}'/>
            </VirtualHardwareSection>
          </VirtualSystem>
        </Envelope>
        """;

    /// <summary>Further lines for <see cref="Proxmox"/>: a USB stick, a card with all of its functions, and a whole disk.</summary>
    public const string ProxmoxDevices = """
        usb0: host=10c4:ea60,usb3=1
        hostpci0: 01:00,pcie=1
        scsi2: /dev/disk/by-id/ata-RED_1,backup=0

        """;

    /// <summary><see cref="Libvirt"/> with the same devices, as Unraid writes them.</summary>
    public static string LibvirtWithDevices => Libvirt.Replace("</devices>", LibvirtDevices + "</devices>", StringComparison.Ordinal);

    private static string LibvirtDevices => """
        <hostdev mode='subsystem' type='usb' managed='no'><source><vendor id='0x10c4'/><product id='0xea60'/></source></hostdev>
        <hostdev mode='subsystem' type='pci'><driver name='vfio'/><source><address domain='0x0000' bus='0x01' slot='0x00' function='0x0'/></source></hostdev>
        <hostdev mode='subsystem' type='pci'><driver name='vfio'/><source><address domain='0x0000' bus='0x01' slot='0x00' function='0x1'/></source></hostdev>
        <disk type='block' device='disk'><source dev='/dev/disk/by-id/ata-RED_1'/><target dev='hdd' bus='sata'/></disk>
        """;
}
