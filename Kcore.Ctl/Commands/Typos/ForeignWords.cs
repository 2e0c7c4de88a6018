using System.Collections.Immutable;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>
/// Words of qm, virsh, incus, kubectl, docker and ip, with their counterparts. The parser does not know these words.
/// <see cref="Correction"/> uses them to find the right command.
/// </summary>
internal static class ForeignWords
{
    private static readonly Dictionary<string, string> Kinds = Table(
        ("vm", "vm vms pod pods po container containers instance instances machine machines server servers domain domains guest guests all"),
        ("network", "network networks net nets subnet subnets bridge bridges vnet vnets"),
        ("node", "node nodes no host hosts member members peer peers"),
        ("nic", "nic nics ni interface interfaces iface ifaces link links port ports"),
        ("image", "image images template templates"),
        ("snapshot", "snapshot snapshots snap snaps checkpoint checkpoints"),
        ("disk", "disk disks volume volumes"),
        ("device", "device devices usb pci gpu gpus hostdev hostdevs"),
        ("ip", "ip ips address addresses addr lease leases"),
        ("schedule", "schedule schedules backup backups"),
        ("alert", "alert alerts notification notifications webhook webhooks"),
        ("group", "group groups securitygroup securitygroups acl acls firewall networkpolicy netpol"));

    /// <summary>Verbs with one counterpart, which takes the same words after it.</summary>
    public static Dictionary<string, string> Verbs { get; } = Table(
        ("describe", "inspect view cat"),
        ("delete", "remove del destroy purge undefine"),
        ("create", "new add make"),
        ("start", "boot up resume"),
        ("stop", "halt shutdown poweroff down kill"),
        ("restart", "reboot"),
        ("set", "edit modify update resize scale"),
        ("pull", "download fetch"),
        ("move", "mv"),
        ("clone", "copy cp duplicate"),
        ("rollback", "revert"),
        ("attach", "connect plug"),
        ("detach", "disconnect unplug"),
        ("publish", "expose forward"));

    /// <summary>Combinations of verb and object that are named differently in kctl.</summary>
    public static Dictionary<(string Verb, string Kind), string> Pairs { get; } = new()
    {
        [("create", "nic")] = "attach nic",
        [("create", "image")] = "pull image",
        [("create", "snapshot")] = "snapshot vm",
        [("create", "node")] = "cluster token",
        [("create", "disk")] = "attach disk",
        [("delete", "nic")] = "detach nic",
        [("delete", "node")] = "node remove",
        [("restart", "node")] = "node reboot",
        [("describe", "image")] = "get images",
        [("describe", "disk")] = "get disks",
        [("create", "device")] = "attach device",
        [("delete", "device")] = "detach device",
        [("describe", "device")] = "get devices",
        [("describe", "ip")] = "get ips",
    };

    /// <summary>Flags without their dashes. The first counterpart that the command has is suggested. An empty counterpart removes the flag.</summary>
    public static Dictionary<string, ImmutableArray<string>> Flags { get; } = new(StringComparer.Ordinal)
    {
        ["yaml"] = ["--output yaml"],
        ["wide"] = ["--output wide"],
        ["quiet"] = ["--output name"],
        ["q"] = ["--output name"],
        ["format"] = ["--output"],
        ["a"] = ["--all", "--all-nodes", ""],
        ["A"] = ["--all", "--all-nodes", ""],
        ["all"] = ["--all-nodes", ""],
        ["all-namespaces"] = ["--all", "--all-nodes", ""],
        ["it"] = [""],
        ["name"] = [""],
        ["live"] = [""],
        ["online"] = [""],
        ["full"] = [""],
        ["purge"] = [""],
        ["vm"] = [""],
        ["ignore-daemonsets"] = [""],
        ["ram"] = ["--memory"],
        ["cores"] = ["--cpus"],
        ["selector"] = ["--label"],
        ["size"] = ["--size", "--disk"],
        ["storage"] = ["--storage", "--disk"],
        ["node"] = ["--target-node", "--to"],
        ["host"] = ["--target-node", "--to", "--node"],
        ["target"] = ["--target-node", "--to"],
        ["key"] = ["--ssh-key"],
        ["gw"] = ["--gateway-ip"],
        ["subnet"] = ["--gateway-ip"],
        ["cidr"] = ["--gateway-ip"],
        ["netmask"] = ["--internal-netmask"],
        ["mask"] = ["--internal-netmask"],
        ["address"] = ["--ip"],
        ["port"] = ["--publish"],
        ["p"] = ["--publish"],
    };

    /// <summary>True for a flag that asks for all objects. If a command lacks such a flag, it already shows all.</summary>
    public static bool MeansAll(string flag) => flag is "a" or "A" or "all" or "all-namespaces";

    /// <summary>Returns the singular name of a kind of object in kctl. Returns null if the word names no kind.</summary>
    public static string? Kind(string word) => Kinds.GetValueOrDefault(word);

    private static Dictionary<string, string> Table(params ReadOnlySpan<(string Meaning, string Words)> lines)
    {
        var table = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        foreach ((string meaning, string words) in lines)
        {
            foreach (string word in words.Split(' '))
            {
                table.Add(word, meaning);
            }
        }

        return table;
    }
}
