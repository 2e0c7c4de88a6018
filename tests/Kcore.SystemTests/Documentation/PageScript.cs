using System.Collections.Immutable;

namespace Kcore.SystemTests.Documentation;

/// <summary>What the commands of a page need.</summary>
/// <param name="Page">Path in the repository.</param>
/// <param name="Before">Shell commands that create on the first host what the page assumes.</param>
internal sealed record PageScript(string Page, params ImmutableArray<string> Before)
{
    private const string Private = "kctl create network private --type vxlan --gateway-ip 10.250.0.1 --wait";
    private const string Clean = "/root/clean.sh";

    /// <summary>Adds the third host again after it was removed or has left. systemd must not take the reset for the end of the daemon.</summary>
    private const string Rejoin = "@h3 kctl node reset --force\nkctl wait node h3 --timeout 2m\n@h3 kctl wait network private\n@h3 systemctl is-active kcored";

    /// <summary>The pages show the answers of a host that leads three voters.</summary>
    private const string Lead = """
        until [ "$(kctl status -o json | jq '.consensus.voters | length')" = 3 ]; do sleep 0.5; done
        until kctl status | grep -q 'Consensus: leader'; do kctl cluster transfer-leader h1; sleep 0.5; done
        """;

    /// <summary>Stands in for a mail program. Like Exim and Postfix, it fails inside the sandbox of kcored.service.</summary>
    private const string Sendmail = """
        printf '#!/bin/sh\n! grep kcored.service /proc/self/cgroup && grep -q ^Subject:\n' > /usr/local/sbin/sendmail
        chmod +x /usr/local/sbin/sendmail
        """;

    private const string Life = "OrdinaryLifeTests runs it", Internet = "needs the internet", Interactive = "needs a terminal or a guest with an SSH server";
    private const string OtherSite = "needs a server at another site: BackupDrills";

    /// <summary>Whether a command waits for the guest of a VM. Otherwise, the image is a boot sector.</summary>
    public bool NeedsLinux { get; init; }

    /// <summary>Commands that are not run, by their beginning, with the reason.</summary>
    public (string Command, string Reason)[] Skipped { get; init; } = [];

    /// <summary>Shell commands that run before the given occurrence of a command. A line that begins with <c>@h3</c> runs on the third host.</summary>
    public (string Command, int Occurrence, string Script)[] Between { get; init; } = [];

    /// <summary>Shell commands that undo what <see cref="Clean"/> does not.</summary>
    public string After { get; init; } = "true";

    /// <summary>All pages with commands. A test fails if one is missing.</summary>
    public static ImmutableArray<PageScript> All { get; } =
    [
        new("README.md")
        {
            Skipped =
            [
                ("sudo ./dev", "runs this test, or builds what it uses"),
                ("sudo apt-get install", Life),
                ("sudo kctl node install", Life),
                ("ssh ", Interactive),
                ("kctl create vm", Life),
                ("kctl set vm", "docs/protect.md runs it"),
                ("kctl backup", Life),
                ("kctl delete vm", Life),
                ("kctl restore", Life),
            ],
        },
        new("docs/addresses.md",
            "kctl create network private --type vxlan --gateway-ip 10.250.0.1 --exclude 10.250.0.10-10.250.0.19 --wait",
            "kctl attach nic web-01 --network private",
            "kctl attach nic gone --network private && kctl detach nic gone --network private",
            "kctl attach nic db-01 --network private --target-node h2")
        {
            Between = [("kctl reserve nic db-01", 1, "kctl detach nic db-01 --network private")],
            Skipped = [("kctl network release-orphans", "needs an orphaned address: AddressTests"), ("getent hosts", "runs in a guest: ResolverTests")],
        },
        new("docs/alerts.md", Sendmail)
        {
            Skipped = [("kctl create alert chat", "needs a web server: AlertTests")],
            After = "rm /usr/local/sbin/sendmail",
        },
        new("docs/cluster.md", Private, Lead)
        {
            Between =
            [
                ("kctl node leave", 1, $"{Rejoin}\nkctl attach nic web-01 --network private --target-node h3"),
                ("kctl cluster rotate-key", 1, Rejoin),
                ("kctl cluster keys", 1, "until kctl cluster keys | grep -q retiring; do sleep 0.5; done"),
            ],
            Skipped =
            [
                ("systemctl", "belongs to the recovery"),
                ("kcored recover", "needs a cluster without a majority: RecoveryTests"),
                ("kctl cluster recover-finalize", "needs a recovered cluster: RecoveryTests"),
            ],
        },
        new("docs/cluster-address.md"),
        new("docs/configure.md") { After = "rm /etc/kcore/disable-vxlan; systemctl restart kcored" },
        new("docs/disks.md", Private, "kctl create vm db-01 --network private --image tiny-12 --memory 192 --disk 10G --wait") { NeedsLinux = true },
        new("docs/encryption.md")
        {
            Between = [("kctl attach nic --vm db-01", 1, $"{Private}\nkctl create vm db-01 --network private --image tiny-12 --memory 192 --stopped")],
            After = "kctl cluster set encryption none",
        },
        new("docs/groups.md", Private, "kctl attach nic web-01 --network private", "kctl attach nic web-02 --network private", "kctl attach nic db-01 --network private")
        {
            Skipped = [("getent ahosts", "runs in a guest: GroupTests")],
            After = "kctl delete group web",
        },
        new("docs/images.md")
        {
            Skipped = [("kctl pull image ubuntu-24.04", Internet), ("kctl create vm erp", "ImageCommandTests does it"), ("systemctl edit", Interactive)],
        },
        new("docs/import.md")
        {
            Skipped =
            [
                ("ssh root@pve", "needs Proxmox"),
                ("virsh", "needs libvirt"),
                ("kctl import vm", "ImportCommandTests does it"),
                ("kctl start vm", "needs the imported VM"),
            ],
        },
        new("docs/install.md")
        {
            Skipped =
            [
                ("apt-get install", Life),
                ("kctl node install", Life),
                ("(umask", "the hosts have a key already"),
            ],
        },
        new("docs/https.md") { After = "kctl set cluster --url off" },
        new("docs/iso.md") { Skipped = [("kctl create vm", "IsoTests does it"), ("kctl console vm", Interactive), ("kctl set vm", "IsoTests does it"), ("kctl restart vm", "IsoTests does it")] },
        new("docs/kctl.md", Private, "kctl create vm web-01 --network private --image debian-12 --stopped") { Skipped = [("export KCORE_HOST", "RemoteControlTests does it")], After = "userdel anna; rm -r /home/anna" },
        new("docs/backup.md", Private, "kctl create vm web-01 --network private --image tiny-12 --memory 192", "mkdir -p /mnt/backup", "mount -t tmpfs none /mnt/backup")
        {
            After = "umount /mnt/backup",
        },
        new("docs/snapshots.md", Private, "kctl create vm web-01 --network private --image tiny-12 --memory 192") { After = "rm -f /root/web-01.qcow2" },
        new("docs/offsite.md")
        {
            Skipped =
            [
                ("kctl set schedule", OtherSite),
                ("kctl restore vm --all", OtherSite),
                ("restic", "needs a server at another site"),
                ("kctl restore vm web-01", "needs the files that restic has restored"),
            ],
        },
        new("docs/restore.md",
            Private,
            "kctl create vm web-01 --network private --image tiny-12 --memory 192",
            "mkdir -p /mnt/backup",
            "mount -t tmpfs none /mnt/backup",
            "kctl backup vm web-01 --to /mnt/backup")
        {
            Skipped =
            [
                ("kctl backup check web-01", "needs a guest that boots: RestoreCommandTests"),
                ("kctl restore vm web-01 --schedule", "needs a schedule: DailyWorkTests"),
                ("kctl restore vm db-01", "needs a dead host: BackupDrills"),
            ],
            After = "kctl delete disk web-01-restored; umount /mnt/backup",
        },
        new("docs/maintenance.md",
            Private,
            "kctl create vm web-01 --network private --image tiny-12 --memory 192 --target-node h2",
            "kctl create vm db-01 --network private --image tiny-12 --memory 192 --target-node h2")
        {
            Skipped =
            [
                ("systemctl reboot", Life),
                ("kctl cluster upgrade", "ClusterUpgradeTests runs it"),
                ("apt-get install", Life),
                ("kctl node leave", Life),
                ("apt-get purge", Life),
                ("sed -i", "needs the internet"),
                ("apt-get update", "needs the internet"),
                ("systemctl", "belongs to the new disk"),
                ("umount", "needs a second disk"),
                ("mount", "needs a second disk"),
            ],
            After = "kctl node drain h3 --undo",
        },
        new("docs/monitoring.md", Private, Lead, "kctl attach nic web-01 --network private"),
        new("docs/lan.md", "ip link add eth1 type veth peer name lan1", "ip link set lan1 up", "ip link add br0 type bridge", "ip link set br0 up")
        {
            Skipped =
            [
                ("kctl create network lan", "moves the addresses of the hosts"),
                ("kctl create vm", "LanVmTests does it"),
                ("kctl create network cameras", "needs VLANs"),
            ],
            After = "kctl delete network storage; kctl delete network office; ip link delete eth1; ip link delete br0",
        },
        new("docs/lan-hosts.md")
        {
            Skipped = [("kctl create network lan", "LanHostTests runs it"), ("kctl node retry-bridge", "LanHostTests runs it")],
            After = "kctl delete network office; while ip link show kbr-office; do sleep 0.5; done",
        },
        new("docs/move.md", Private, "kctl create vm web-01 --network private --image tiny-12 --memory 192"),
        new("docs/networks.md")
        {
            Between =
            [
                ("kctl get networks", 1, "kctl delete network lab"),
                ("kctl delete network private", 2, Private),
                ("kctl apply -f networks.yaml", 4, "sed -i s/8080:web:80/8081:web:80/ networks.yaml"),
            ],
            Skipped = [("kctl create network vlan-net", "needs VLANs"), ("ip route add", "belongs on another machine")],
            After = "kctl cluster set transit-range 198.19.192.0/18",
        },
        new("docs/floating.md", Private),
        new("docs/nics.md", Private)
        {
            Between = [("kctl move nic web-01 --network private --to", 2, "kctl move nic web-01 --network private --to h1")],
            Skipped = [("virsh", "needs libvirt"), ("kctl get nics", "shows a guest of libvirt: HypervisorTests")],
            After = "ip netns delete test",
        },
        new("docs/protect.md", Private, "kctl create vm db-01 --network private --image tiny-12 --memory 192")
        {
            Between = [("kctl failover vm", 1, "until kctl describe vm db-01 | grep -q 'Protected: *yes'; do sleep 0.5; done")],
        },
        new("docs/publish.md", Private),
        new("docs/trunks.md",
            "ip link add eth1 up type veth peer name lan1 && ip link set lan1 up",
            "kctl create network lan --type bridge --all-nodes --uplink eth1")
        {
            Skipped = [("kctl create network office", "needs VLANs: TrunkTests")],
            After = "kctl delete vm gw --force; kctl delete network lan; ip link delete eth1",
        },
        new("docs/troubleshooting.md") { Skipped = [("iptables", "needs Docker")], After = "rm /etc/sysctl.d/50-forward.conf" },
        new("docs/vm-networks.md", Private, "kctl attach nic web-01 --network private", "kctl create vm db-01 --image tiny-12 --memory 192 --stopped"),
        new("docs/vms.md")
        {
            NeedsLinux = true,
            Between = [("kctl apply -f web.yaml", 1, Clean)],
            Skipped = [("ssh ", Interactive), ("kctl ssh", Interactive), ("kctl console vm", Interactive)],
        },
        new("docs/api.md", Private, Lead)
        {
            Between =
            [
                ("api -X DELETE http://kcore/v1/networks/lab", 1, "kctl attach nic vm1 --network lab"),
                ("api http://kcore/v1/nics/lab/vm1/move", 1, "kctl attach nic vm1 --network lab"),
            ],
            Skipped =
            [
                ("api http://kcore/v1/cluster/keys -d", "delays the next rotation: KeyTests"),
                ("api http://kcore/v1/cluster/join", "the hosts are in a cluster: TokenTests"),
            ],
            After = "kctl cluster set encryption none",
        },
        new("docs/containers.md")
        {
            Skipped =
            [
                ("apt-get install", "the hosts have the packages"),
                ("printf", "PodmanTests runs it"),
                ("podman", "PodmanTests runs it"),
                ("ctr run", Internet),
                ("docker", "DockerTests runs it"),
                ("systemd-nspawn", "needs a container"),
                ("kubeadm", "needs Kubernetes"),
                ("k3s", "needs Kubernetes"),
            ],
            Between = [("ip netns add", 1, Private)],
            After = "kctl detach nic box --network private; ip netns delete box",
        },
        new("docs/witness.md") { Skipped = [("kctl node install", "WitnessPowerCutTests runs it")] },
        new("docs/ui.md") { Skipped = [("kctl ui", "UiTests runs it")] },
        new("docs/upgrade.md", Private)
        {
            Skipped = [("apt-get install", "PackageUpgradeTests runs it"), ("kctl cluster upgrade", "ClusterUpgradeTests runs it")],
            After = "rm /root/backup.yaml",
        },
        new("docs/ansible.md") { Skipped = [("ansible", "AnsibleTests runs it")], After = "rm /root/kcore.sh" },
    ];
}
