using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A guest that has lived in Debian's libvirt finds the same hardware in Kcore, whatever happens to its VM.</summary>
[Trait("Category", "slow")]
public sealed class LibvirtImportTests(ITestOutputHelper output)
{
    private const string Uuid = "7b10d7af-b932-4c66-b2c3-3996152ec465";

    /// <summary>The guest gives this address to the card with the name ens9.</summary>
    private const string Address = "10.92.0.2";

    private const string Domain = $"""
        <domain type='qemu'>
          <name>db</name>
          <uuid>{Uuid}</uuid>
          <memory unit='MiB'>256</memory>
          <os><type arch='x86_64' machine='pc'>hvm</type></os>
          <features><acpi/></features>
          <devices>
            <controller type='scsi' model='virtio-scsi'/>
            <disk type='file'><driver type='qcow2'/><source file='/root/boot.qcow2'/><target dev='sda' bus='scsi'/><serial>system</serial></disk>
            <disk type='file'><driver type='raw'/><source file='/root/data.raw'/><target dev='sdb' bus='scsi'/></disk>
            <interface type='bridge'><source bridge='br0'/><model type='virtio'/><address type='pci' slot='9'/></interface>
            <tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>
            <serial type='file'><source path='/root/console.log'/></serial>
          </devices>
        </domain>
        """;

    private const string Start = """
        ip link add br0 up type bridge
        ip address add 10.92.0.1/24 dev br0
        truncate --size=8M /root/data.raw
        virsh --quiet define /root/db.xml
        virsh --quiet start db
        """;

    private static readonly string[] _ask = ["curl", "--silent", "--show-error", "--noproxy", "*", "--max-time", "10", $"http://{Address}/cgi-bin/identity"];

    [Fact]
    public async Task A_guest_keeps_its_names_keys_and_sealed_secret_after_import_moves_takeover_and_restore()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.SettledAsync();
        await ProtectedCluster.RunAsync(output, async cluster =>
        {
            string folder = Directory.CreateDirectory(Path.Combine(cluster.Lan.Directory, "old")).FullName;
            string[] known = await LiveInLibvirtAsync(image, folder);
            string[] beginnings = ["card: ens9 ", "disk: /dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_system", $"uuid: {Uuid}", "key: ssh-ed25519 ", "secret: "];
            Assert.All(beginnings, beginning => Assert.Contains(known, line => line.StartsWith(beginning, StringComparison.Ordinal)));

            await KctlAsync($"import vm {folder}/db.xml --network br0={ProtectedCluster.Network} --ip {Address} "
                + $"--file sda={folder}/boot.qcow2 --file sdb={folder}/data.raw --file tpm={folder}/{Uuid}");
            Guest observer = await cluster.Lan.AttachAsync(cluster.C, ProtectedCluster.Network, "observer");
            await KctlAsync("start vm db");
            await IsSameAsync("the import");

            await KctlAsync("attach disk db --name later --size 8M");
            known = [.. known, "disk: /dev/disk/by-id/virtio-later"];
            await KctlAsync($"move vm db --to {cluster.B.Name}");
            await IsSameAsync("a live move");

            await KctlAsync($"set vm db --copy-on {cluster.A.Name}");
            await ProtectedCluster.ProtectedAsync(cluster.B, "db");
            await cluster.PowerOffAsync(cluster.B, "db");
            await ProtectedCluster.IsAsync(cluster.A, "db", "Running");
            await IsSameAsync("a takeover");

            await KctlAsync("set vm db --protect false");
            await KctlAsync($"backup vm db --new --to {folder}");
            await KctlAsync("delete vm db --force");
            await KctlAsync($"restore vm db --from {folder}");
            await IsSameAsync("a restore");

            await KctlAsync($"move vm db --to {cluster.C.Name} --offline");
            await IsSameAsync("an offline move");

            async Task KctlAsync(string words) =>
                output.WriteLine((await cluster.A.KctlAsync(words.Split(' '), ProtectedCluster.WaitTimeout)).OrThrow().ToString());

            Task IsSameAsync(string step) => Until.SeenAsync(ProtectedCluster.WaitTimeout, $"the guest is the same after {step}", async () =>
                await observer.ExecAsync(_ask) is var answer && known.Except(answer.Stdout.Split('\n'), StringComparer.Ordinal).FirstOrDefault() is { } lost
                    ? $"'{lost}' is missing in {answer}"
                    : null);
        });
    }

    /// <summary>Boots the guest for the first time, shuts it down, and copies its files into a folder.</summary>
    /// <returns>The lines in which the guest describes itself.</returns>
    private async Task<string[]> LiveInLibvirtAsync(string image, string folder)
    {
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        await LibvirtOnHost.StartAsync(host);
        await Command.OutputAsync("qemu-img", "convert", "-O", "qcow2", image, host.PathOf("/root/boot.qcow2"));
        await File.WriteAllTextAsync(host.PathOf("/root/db.xml"), Domain);
        (await host.TryAsync(["sh", "-euc", Start], ProtectedCluster.WaitTimeout)).OrThrow();
        await Until.SeenAsync(ProtectedCluster.WaitTimeout, "the guest has booted in libvirt", async () =>
            await host.RunAsync("cat", "/root/console.log") is var console && console.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : console);
        string identity = await host.RunAsync(_ask);
        output.WriteLine(identity);

        await host.RunAsync("virsh", "shutdown", "db");
        await Until.SeenAsync("the guest is off", async () =>
            (await host.RunAsync("virsh", "domstate", "db")).Trim() is var state && state == "shut off" ? null : state);
        await File.WriteAllTextAsync(Path.Combine(folder, "db.xml"), await host.RunAsync("virsh", "dumpxml", "--inactive", "db"));
        await Command.OutputAsync(
            "cp", "-r", host.PathOf("/root/boot.qcow2"), host.PathOf("/root/data.raw"), host.PathOf($"/var/lib/libvirt/swtpm/{Uuid}"), folder);
        return identity.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
