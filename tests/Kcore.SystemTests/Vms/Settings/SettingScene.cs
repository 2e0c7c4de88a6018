using Kcore.Contracts;
using Kcore.SystemTests.Bridging;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms.Settings;

/// <summary>A cluster with one VM that has all settings of <see cref="SettingTable"/>, and with the things that refer to it.</summary>
internal sealed class SettingScene(ProtectedCluster cluster, bool isImported)
{
    public const string Overlay = "shop", Lan = "lan";

    private const string Imported = """
        hardware: {smbios: {serial: S123},
          disks: [{name: disk0, controller: virtio-scsi, pciAddress: '05.0'}, {name: films, controller: ahci, target: 3, serial: F1}]}
        """;

    private const string NotImported = """
        controller: virtio-scsi, passwordHash: '!', userData: "#cloud-config\nhostname: db\n", sshKeysRevision: 2,
          sshKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA4ZsNLBfVWUZxyzE/YKnXXZLDtpyBvtUU9jhRDBwS0D admin]
        """;

    public ProtectedCluster Cluster => cluster;

    public bool IsImported => isImported;

    /// <summary>The present name of the VM.</summary>
    public string Name { get; set; } = "db";

    /// <summary>The present node of the VM. It gets all commands.</summary>
    public LanNode Owner { get; set; } = cluster.A;

    /// <summary>Has a backup from before most settings were made. The snapshot <c>early</c> is as old.</summary>
    public string EarlyBackups => Path.Combine(cluster.Lan.Directory, "early");

    private string Iso => Path.Combine(cluster.Lan.Directory, "drivers.iso");

    /// <summary>Starts a node that has these storages.</summary>
    public static void Start(LanNode node, params string[] storages) => node.Start(VmNodes.BiosSettings with
    {
        Variables = VmNodes.BiosSettings.Variables.AddRange(storages.Select(storage => KeyValuePair.Create(
            $"KCORE_STORAGE__{storage.ToUpperInvariant()}", Directory.CreateDirectory(Path.Combine(node.Directory, storage)).FullName))),
    });

    /// <summary>Runs a command that must succeed, and returns all its output.</summary>
    public async Task<string> KctlAsync(string words)
    {
        KctlResult result = (await Owner.KctlAsync(words.Split(' '), WaitTimeout)).OrThrow();
        return result.Stdout + result.Stderr;
    }

    public async Task CreateAsync()
    {
        foreach (LanNode node in cluster.Lan.Nodes)
        {
            Start(node, "slow", "big", "fast");
        }

        await FaultCourse.VotersAsync(cluster.Lan, 3);
        BootSector.WriteImage(cluster.Image);

        // The first volume descriptor makes a file an ISO file (ECMA-119, section 8.1).
        await File.WriteAllBytesAsync(Iso, [.. new byte[16 * 2048], 1, .. "CD001"u8, .. new byte[2 * 2048 - 6]]);
        await TrunkTests.CreateLanAsync(cluster.Lan);
        await ApplyAsync(Surroundings(), EarlyVm());
        await KctlAsync($"snapshot vm {Name} early");
        await KctlAsync($"backup vm {Name} --to {Directory.CreateDirectory(EarlyBackups).FullName} --new");
        await SetAllAsync();
    }

    /// <summary>Gives the VM the settings that can change, and lets all references lead to it. Idempotent.</summary>
    public Task SetAllAsync() => ApplyAsync(Surroundings(), References(), LaterVm(), Waiting());

    /// <param name="vm">The VM itself, or a copy of it.</param>
    public async Task<Observation> ObserveAsync(string vm)
    {
        VmDetail detail = await Owner.VmAsync(vm);
        DiskReport disks = (await Owner.KctlAsync("get", "disks", vm, "-o", "json")).OrThrow().Read(ApiJson.Default.DiskReport);
        VmDetail waiting = await Owner.VmAsync("app");
        return new Observation(
            detail, vm == Name ? detail : await Owner.VmAsync(Name), disks.Disks.Single(disk => disk.Name != "disk0"),
            await Owner.SchedulesAsync(), waiting.Groups?.Single().Allow ?? [], waiting);
    }

    private async Task ApplyAsync(params string[] manifests)
    {
        string file = Path.Combine(cluster.Lan.Directory, "manifests.yaml");
        await File.WriteAllTextAsync(file, string.Join("\n---\n", manifests));
        await KctlAsync($"apply -f {file}");
    }

    private string Surroundings() => $$"""
        kind: Network
        metadata: {name: {{Overlay}}}
        spec: {type: vxlan, gatewayIp: 10.93.0.1/24, publish: ["8080:{{Name}}:80"]}
        ---
        kind: Group
        metadata: {name: strict}
        spec: {members: [nobody], outgoing: ["any:443"]}
        """;

    private string References() => $$"""
        kind: Group
        metadata: {name: data}
        spec: {members: [{{Name}}], allow: ["any:80"]}
        ---
        kind: Group
        metadata: {name: logs}
        spec: {members: [app], allow: ["{{Name}}:514"]}
        ---
        kind: Backup
        metadata: {name: nightly}
        spec: {to: {{EarlyBackups}}, at: "{{DateTime.Now.AddHours(-2):HH:mm}}", vms: [{{Name}}], nodes: [{{cluster.A.Name}}]}
        """;

    private string Waiting() => $$"""
        kind: VM
        metadata: {name: app}
        spec:
          after: {{Name}}
          desiredState: stopped
          firmware: bios
          memoryBytes: 160M
          storageSizeBytes: 16M
          nics: [{network: {{Overlay}}}]
          disks: [{image: {{cluster.Image}}}]
        """;

    private string EarlyVm() => Vm("early", "backup: true", "link: up", "desiredState: stopped, memoryBytes: 160M, storageSizeBytes: 16M");

    private string LaterVm() => Vm("later", "backup: false", "model: e1000, allowSpoofing: true, vlans: '10', link: down", $$"""
        description: Orders, cpu: 1, cpuType: host, memoryBytes: 192M, storageSizeBytes: 24M, isos: [{image: {{Iso}}}], boot: iso,
          restart: always, after: dns, afterTimeoutSeconds: 1, shutdownTimeoutSeconds: 2, apart: databases, inheritedGroups: strict
        """);

    private string Vm(string label, string ofDisk, string ofNic, string ofVm) => $$"""
        kind: VM
        metadata: {name: {{Name}}, labels: {stage: {{label}}} }
        spec: {
          os: linux, firmware: bios, storageName: slow, {{ofVm}},
          {{(isImported ? Imported : NotImported)}},
          disks: [{image: {{cluster.Image}}}, {name: films, sizeBytes: 8M, storageName: big, {{ofDisk}}}],
          nics: [
            {network: {{Overlay}}, macAddress: "02:00:00:00:00:77", ip: {{(label == "early" ? "10.93.0.77" : "null")}}},
            {network: {{Lan}}, pciAddress: {{(isImported ? "'12.0'" : "null")}}, {{ofNic}}}]
          }
        """;
}
