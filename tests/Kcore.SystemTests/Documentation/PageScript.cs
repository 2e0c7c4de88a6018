using System.Collections.Immutable;

namespace Kcore.SystemTests.Documentation;

/// <summary>What the commands of a page need.</summary>
/// <param name="Page">Path in the repository.</param>
/// <param name="Before">Shell commands that create what the page assumes. They run on the first host, unless they begin with <c>@HOST</c>.</param>
internal sealed record PageScript(string Page, params ImmutableArray<string> Before)
{
    /// <summary>Stands for a new join token of the first host.</summary>
    public const string JoinToken = "JOIN_TOKEN";

    private const string Private = "kctl create network private --type vxlan --gateway-ip 10.250.0.1 --wait";
    private const string Clean = "/root/clean.sh";

    /// <summary>Adds the third host again after it was removed or has left. systemd must not take the reset for the end of the daemon.</summary>
    private const string Rejoin = $"@h3 kctl node install --token {JoinToken}\nkctl wait node h3 --timeout 2m\n"
        + "@h3 kctl wait network private\n@h3 systemctl is-active kcored";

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
    private const string Apt = "RepositoryTests or OrdinaryLifeTests runs it";
    private const string OtherSite = "needs a server at another site: BackupDrills";
    private const string Share = "mkdir -p /mnt/backup; mount -t tmpfs none /mnt/backup";

    /// <summary>A second NIC, because a bridge on the first one would move the address of the host.</summary>
    private const string SecondNic = "ip link add eth1 up type veth peer name lan1 && ip link set lan1 up";

    /// <summary>Whether a command waits for the guest of a VM. Otherwise, the image is a boot sector.</summary>
    public bool NeedsLinux { get; init; }

    /// <summary>Commands that are not run, by their beginning, with the reason.</summary>
    public (string Command, string Reason)[] Skipped { get; init; } = [];

    /// <summary>Shell commands that run before the given occurrence of a command.</summary>
    public (string Command, int Occurrence, string Script)[] Between { get; init; } = [];

    /// <summary>Shell commands that undo what <see cref="Clean"/> does not.</summary>
    public string After { get; init; } = "true";

    /// <summary>All pages with commands. A test fails if one is missing.</summary>
    public static ImmutableArray<PageScript> All { get; } =
    [
        new("README.md")
        {
            Skipped = [("sudo ./dev", "runs this test, or builds what it uses"), ("sudo ", Apt), ("curl", Apt), ("ssh ", Interactive)],
        },
        .. Guide(),
        .. Reference(),
    ];

    private static string Vm(string name, string more = "") => $"kctl create vm {name} --network private --image tiny-12 --memory 192 {more}";

    private static PageScript[] Guide() =>
    [
        new("docs/guide/install.md")
        {
            NeedsLinux = true,
            Skipped = [("curl", Apt), ("apt-get", Apt), ("kctl node install", Apt), ("kctl ssh", Interactive)],
            After = "kctl delete user admin; kctl set cluster --https off",
        },
        new("docs/guide/small-office.md", "kctl create network lan --type vxlan --gateway-ip 192.168.41.1 --wait", "@h2 " + Share, Share)
        {
            Between = [("kctl migrate vm", 1, "kctl move vm shop --to h1")],
            Skipped =
            [
                ("kctl node install", "WitnessPowerCutTests runs it"),
                ("kctl create network lan", "moves the addresses of the hosts: LanHostTests"),
                ("kctl set cluster --link", "needs a second NIC: AnyPartTests"),
                ("kctl create alert", "needs a web server: AlertTests"),
            ],
            After = "kctl delete user admin; kctl set cluster --address off --https off; kctl delete schedule nightly",
        },
        new("docs/guide/sites.md")
        {
            Skipped =
            [
                ("kctl set cluster --mesh", "would change the hosts for the other pages"),
                ("kctl node install", "needs a host at another site"),
                ("kctl cluster token --invite", "needs a host at another site"),
            ],
        },
        new("docs/guide/import.md")
        {
            Skipped =
            [
                ("ssh root@pve", "needs Proxmox"),
                ("virsh", "needs libvirt"),
                ("kctl import vm", "ImportCommandTests does it"),
                ("kctl start vm", "needs the imported VM"),
            ],
        },
        new("docs/guide/devices.md")
        {
            Skipped = [("kctl attach device", "needs a device: DeviceCommandTests"), ("kctl detach device", "needs a device: DeviceCommandTests")],
        },
        new("docs/guide/vms.md", Private, "kctl create network backend --type vxlan --gateway-ip 10.251.0.1 --wait")
        {
            Skipped = [("ssh ", Interactive), ("kctl ssh", Interactive), ("kctl console vm", Interactive)],
        },
        new("docs/guide/images.md", Private)
        {
            Skipped =
            [
                ("kctl pull image ubuntu-24.04", Internet),
                ("kctl create vm srv-01", "IsoTests does it"),
                ("kctl create vm win", "IsoTests does it"),
                ("kctl console vm", Interactive),
                ("kctl set vm", "IsoTests does it"),
            ],
        },
        new("docs/guide/disks.md", Private, Vm("db-01", "--disk 10G --wait")) { NeedsLinux = true, After = "rm -f /root/db-01.qcow2" },
        new("docs/guide/live-migration.md", Private, Vm("web-01")),
        new("docs/guide/high-availability.md", Private, Vm("db-01"))
        {
            Between = [("kctl failover vm", 1, "until kctl describe vm db-01 | grep -q 'Protected: *yes'; do sleep 0.5; done")],
            Skipped = [("kctl node install", "WitnessPowerCutTests runs it")],
        },
        new("docs/guide/backups.md", Private, Vm("web-01"), Share)
        {
            Skipped = [("kctl set schedule nightly --copy-to", OtherSite)],
            After = "kctl delete schedule nightly",
        },
        new("docs/guide/disaster-recovery.md") { Skipped = [("", "the drills run it")] },
        new("docs/guide/networks.md")
        {
            Between = [("kctl create vm gw", 1, $"{SecondNic}\nkctl create network lan --type bridge --all-nodes --uplink eth1")],
            Skipped = [("kctl create network lan", "moves the addresses of the hosts: LanHostTests"), ("kctl create network cameras", "needs VLANs")],
            After = "kctl delete vm gw --force; kctl delete network lan; ip link delete eth1",
        },
        new("docs/guide/firewall.md", Private, "for nic in web-01 web-02 db-01; do kctl attach nic $nic --network private; done"),
        new("docs/guide/containers.md")
        {
            Between = [("kctl set network private", 1, Private)],
            Skipped = [("podman", "PodmanTests runs it"), ("docker", "DockerTests runs it")],
            After = "ip netns delete test",
        },
        new("docs/guide/maintenance.md", Private, Vm("web-01", "--target-node h2"), Vm("db-01", "--target-node h2"))
        {
            Skipped =
            [
                ("kctl node reboot", "needs systemd: HostRebootTests runs it"),
                ("systemctl reboot", Life),
                ("kctl node leave", Life),
                ("apt-get purge", Life),
                ("sed -i", Internet),
                ("apt-get update", Internet),
                ("systemctl", "belongs to the new disk"),
                ("umount", "needs a second disk"),
                ("mount", "needs a second disk"),
            ],
            After = "kctl node drain h3 --undo",
        },
        new("docs/guide/upgrade.md")
        {
            Skipped = [("", "ClusterUpgradeTests or PackageUpgradeTests runs it")],
        },
        new("docs/guide/repository.md") { Skipped = [("", "needs the sources and a web server: AptRepositoryTests, RepositoryTests")] },
        new("docs/guide/access.md")
        {
            Skipped = [("kctl ui", "UiTests runs it")],
            After = "kctl delete user admin; kctl delete user anna; kctl delete token ci; kctl set cluster --address off --https off",
        },
        new("docs/guide/monitoring.md", Lead, Sendmail)
        {
            Skipped = [("kctl create alert chat", "needs a web server: AlertTests")],
            After = "rm /usr/local/sbin/sendmail",
        },
        new(
            "docs/guide/troubleshooting.md",
            "kctl create network private --type vxlan --gateway-ip 10.92.0.1 --wait",
            "kctl create group data --member db --allow 10.92.0.9:22",
            Vm("web", "--ip 10.92.0.2 --wait"),
            Vm("db", "--ip 10.92.0.3 --target-node node-b --wait")) { NeedsLinux = true },
    ];

    private static PageScript[] Reference() =>
    [
        new("docs/reference/addresses.md",
            "kctl create network private --type vxlan --gateway-ip 10.250.0.1 --exclude 10.250.0.10-10.250.0.19 --wait",
            "kctl attach nic web-01 --network private",
            "kctl attach nic gone --network private && kctl detach nic gone --network private",
            "kctl attach nic db-01 --network private --target-node h2")
        {
            Skipped = [("kctl network release-orphans", "needs an orphaned address: AddressTests"), ("getent hosts", "runs in a guest: ResolverTests")],
        },
        new("docs/reference/ansible.md") { Skipped = [("ansible", "AnsibleTests runs it")], After = "rm /root/kcore.sh" },
        new("docs/reference/api.md", Private, Lead)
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
        new("docs/reference/backups.md") { Skipped = [("restic", OtherSite), ("kctl restore vm", "needs the files that restic has restored")] },
        new("docs/reference/cluster.md")
        {
            Between =
            [
                ("kctl cluster status", 1, $"rm /etc/kcore/disable-vxlan; systemctl restart kcored\nkctl wait node h2\n{Private}\n{Lead}"),
                ("kctl node leave", 1, "kctl attach nic web-01 --network private --target-node h3"),
                ("kctl cluster rotate-key", 1, $"{Rejoin}\nuntil [ $(kctl cluster keys -o name | wc -l) = 1 ]; do sleep 0.5; done"),
                ("kctl cluster keys", 1, "until kctl cluster keys | grep -q retiring; do sleep 0.5; done"),
            ],
            Skipped =
            [
                ("(umask", "the hosts have a key already"),
                ("kctl node install --witness", "WitnessTests does it"),
                ("systemctl st", "belongs to the recovery"),
                ("kcored recover", "needs a cluster without a quorum: RecoveryTests"),
                ("kctl cluster recover-finalize", "needs a recovered cluster: RecoveryTests"),
            ],
        },
        new("docs/reference/containers.md", Private)
        {
            Skipped =
            [
                ("apt-get install", "the hosts have the packages"),
                ("printf", "PodmanTests runs it"),
                ("ctr run", Internet),
                ("systemd-nspawn", "needs a container"),
                ("kubeadm", "needs Kubernetes"),
                ("k3s", "needs Kubernetes"),
            ],
            After = "kctl detach nic box --network private; ip netns delete box",
        },
        new("docs/reference/firewall.md", "kctl create network secret --type vxlan --gateway-ip 10.66.0.1 --encryption wireguard --wait")
        {
            Skipped = [("getent ahosts", "runs in a guest: GroupTests")],
        },
        new("docs/reference/https.md") { Skipped = [("kctl ui", "UiTests runs it")], After = "kctl set cluster --url off" },
        new("docs/reference/images.md") { Skipped = [("systemctl edit", Interactive)] },
        new("docs/reference/kctl.md", Private, Vm("web-01", "--stopped"))
        {
            Skipped = [("export KCORE_HOST", "RemoteControlTests does it")],
            After = "rm /root/cluster.yaml",
        },
        new("docs/reference/lan.md", SecondNic, "ip link add br0 up type bridge")
        {
            Between = [("kctl create network office", 2, "kctl delete network office; while ip link show kbr-office; do sleep 0.5; done")],
            Skipped = [("kctl node retry-bridge", "LanHostTests runs it")],
            After = """
                kctl delete network office; while ip link show kbr-office; do sleep 0.5; done
                kctl delete network storage; ip link delete eth1; ip link delete br0
                """,
        },
        new("docs/reference/networks.md", Private)
        {
            Skipped = [("kctl create network vlan-net", "needs VLANs"), ("ip route add", "belongs on another machine")],
            After = "kctl cluster set transit-range 198.19.192.0/18",
        },
        new("docs/reference/nics.md", Private)
        {
            Between = [("kctl move nic web-01 --network private --to", 2, "kctl move nic web-01 --network private --to h1")],
            Skipped = [("virsh", "needs libvirt"), ("kctl get nics", "shows a guest of libvirt: HypervisorTests")],
        },
        new("docs/reference/old-versions.md") { Skipped = [("", "ClusterUpgradeTests runs it")] },
        new("docs/reference/symptoms.md") { After = "rm /etc/sysctl.d/50-forward.conf" },
    ];
}
