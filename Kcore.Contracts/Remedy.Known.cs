using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace Kcore.Contracts;

// The web UI calls most operations without a question. Never give a button to a command that deletes data or kills a guest.
public sealed partial record Remedy
{
    public static Remedy ShowStatus => Kctl($"status").Button("Show the overview", "getStatus");

    public static Remedy RunChecks => Kctl($"doctor").Button("Run the checks", "getDoctor");

    public static Remedy ShowVoters => Kctl($"cluster status").Button("Show the voters", "getCluster");

    public static Remedy ShowEvents => Kctl($"events").Button("Show the events", "listEvents");

    public static Remedy ShowUsage => Kctl($"top").Anywhere().Button("Show the usage", "getUsage");

    public static Remedy ShowNodeUsage => Kctl($"top nodes").Anywhere().Button("Show the usage", "getUsage");

    public static Remedy ListVms => Kctl($"get vms").Anywhere().Button("Show the VMs", "listVms");

    public static Remedy ListNodes => Kctl($"get nodes").Anywhere().Button("Show the nodes", "listNodes");

    public static Remedy ListSites => ListVersions;

    public static Remedy ListVersions => Kctl($"get nodes -o wide").Anywhere().Button("Show the nodes", "listNodes");

    public static Remedy ListNetworks => Kctl($"get networks").Button("Show the networks", "listNetworks");

    public static Remedy ListAllNetworks => Kctl($"get networks --all").Button("Show the networks", "listNetworks");

    public static Remedy ListNetworksWide => Kctl($"get networks -o wide").Button("Show the networks", "listNetworks");

    public static Remedy ListNics => Kctl($"get nics").Button("Show the NICs", "listNics");

    public static Remedy ListNicsWide => Kctl($"get nics -o wide").Button("Show the NICs", "listNics");

    public static Remedy ListGroups => Kctl($"get groups").Button("Show the firewall groups", "listGroups");

    public static Remedy ListDisks => Kctl($"get disks").Anywhere().Button("Show the disks", "listDisks");

    public static Remedy ListStorages => Kctl($"get storage").Anywhere().Button("Show the space", "listStorages");
    public static Remedy ListImages => Kctl($"get images").Button("Show the images", "listImages");

    public static Remedy ListImagesWide => Kctl($"get images -o wide").Button("Show the images", "listImages");

    public static Remedy ListSchedules => Kctl($"get schedules").Button("Show the backup schedules", "listSchedules");

    public static Remedy ListTasks => Kctl($"get tasks").Anywhere().Button("Show the tasks", "listTasks");

    public static Remedy ListAlerts => Kctl($"get alerts").Button("Show the alerts", "listAlerts");

    public static Remedy ListUsers => Kctl($"get users").Button("Show the users", "listUsers");

    public static Remedy ListLogins => Run("kctl get logins");

    public static Remedy ListTokens => Kctl($"get tokens").Button("Show the tokens", "listTokens");

    public static Remedy ListInvitations => Kctl($"cluster invitations");

    public static Remedy AddNode => Kctl($"cluster token").Button("Add a node", "getJoinToken");

    public static Remedy RetryBridge => Kctl($"node retry-bridge").Button("Try the bridge again", "retryBridge");

    public static Remedy FinalizeRecovery => Kctl($"cluster recover-finalize").Button("Release the addresses", "finalizeRecovery");

    public static Remedy TurnMeshOn => Kctl($"set cluster --mesh on");

    public static Remedy SetMeshRange(string range) => Kctl($"set cluster --mesh-range {range}");

    public static Remedy ServeHttps =>
        Kctl($"set cluster --https 8443").Button("Serve HTTPS on port 8443", "setCluster").Sending(("https", "8443"));

    public static Remedy ShowVm(string vm) => Kctl($"describe vm {vm}").Anywhere().Button("Show the VM", "getVm", ("name", vm));

    public static Remedy ShowState(string vm) => Kctl($"get vm {vm}").Button("Show the VM", "getVm", ("name", vm));

    public static Remedy ShowNode(string node) => Kctl($"describe node {node}").Button("Show the node", "getNode", ("name", node));

    public static Remedy ShowNetwork(string name) =>
        Kctl($"describe network {name}").Button("Show the network", "getNetwork", ("name", name));

    public static Remedy ShowNic(string nic, string network) =>
        Kctl($"describe nic {nic} --network {network}").Button("Show the NICs", "listNics", ("network", network));

    public static Remedy ShowGroup(string name) =>
        Kctl($"describe group {name}").Button("Show the firewall group", "getGroup", ("name", name));

    public static Remedy AllowIncoming(string group, string rule) => AddRule(group, "allow", rule);

    public static Remedy AllowOutgoing(string group, string rule) => AddRule(group, "outgoing", rule);

    public static Remedy ShowSchedule(string name) =>
        Kctl($"describe schedule {name}").Button("Show the backup schedules", "listSchedules");

    public static Remedy ListVmsOn(string network) => Kctl($"get vms --network {network}").Anywhere().Button("Show the VMs", "listVms");

    public static Remedy ListNicsOn(string network) =>
        Kctl($"get nics --network {network}").Button("Show the NICs", "listNics", ("network", network));

    public static Remedy ListAddresses(string network) =>
        Kctl($"get ips --network {network}").Button("Show the addresses", "listAddresses", ("network", network));

    public static Remedy ListDisksOf(string vm) => Kctl($"get disks {vm}").Anywhere().Button("Show the disks", "listDisks", ("vm", vm));

    public static Remedy ListSnapshots(string vm) => Kctl($"get snapshots {vm}").Button("Show the VM", "listSnapshots", ("vm", vm));

    public static Remedy OpenConsole(string vm) => Kctl($"console vm {vm}").Button("Open the console", "openConsole", ("name", vm));

    public static Remedy OpenVnc(string vm) =>
        Kctl($"console vm {vm} --graphical").Button("Open the VNC console", "openScreen", ("name", vm));

    public static Remedy FailOver(string vm) => Kctl($"failover vm {vm}").Anywhere().Button("Fail over", "failOverVm", ("name", vm));

    public static Remedy Restore(string vm, string schedule) => Kctl($"restore vm {vm} --schedule {schedule}")
        .Button("Restore", "restoreBackup", ("name", schedule), ("vm", vm)).Sending(("vm", vm));

    public static Remedy Start(string vm) => Kctl($"start vm {vm}").Button("Start", "startVm", ("name", vm));

    public static Remedy Stop(string vm) => Kctl($"stop vm {vm}").Button($"Shut down {vm}", "stopVm", ("name", vm)).Sending();

    public static Remedy Restart(string vm) => Kctl($"restart vm {vm}").Button($"Restart {vm}", "restartVm", ("name", vm)).Sending();

    public static Remedy Migrate(string vm, string node) =>
        Kctl($"move vm {vm} --to {node}").Button($"Migrate to {node}", "moveVm", ("name", vm)).Sending(("to", node));

    public static Remedy MigrateOffline(string vm, string node) => Kctl($"move vm {vm} --to {node} --offline")
        .Button($"Shut down and migrate to {node}", "moveVm", ("name", vm)).Sending(("to", node), ("offline", true));

    public static Remedy Eject(string vm) =>
        Kctl($"set vm {vm} --eject").Anywhere().Button("Eject the ISO files", "setVm", ("name", vm)).Sending(("isos", new JsonArray()));

    public static Remedy StartAtOnce(string vm) => Kctl($"set vm {vm} --after ''").Anywhere()
        .Button($"Let {vm} start without waiting", "setVm", ("name", vm)).Sending(("after", ""));

    public static Remedy DetachDisk(string vm, string disk) =>
        Kctl($"detach disk {vm} {disk}").Button($"Detach the disk {disk}", "detachDisk", ("name", vm), ("disk", disk));

    public static Remedy AttachNic(string vm, string network) => Kctl($"attach nic --vm {vm} --network {network}")
        .Button($"Add a NIC on {network}", "attachVmNic", ("name", vm)).Sending(("network", network));

    public static Remedy EnableDhcp(string network) =>
        Kctl($"set network {network} --dhcp").Button("Turn on DHCP", "setNetwork", ("name", network)).Sending(("dhcp", true));

    public static Remedy Reclaim(string network) =>
        Kctl($"network reclaim {network}").Button("Reclaim released addresses", "reclaimAddresses", ("name", network));

    public static Remedy EndMaintenance(string node) => Kctl($"node drain {node} --undo").Anywhere()
        .Button("End maintenance mode", "drainNode", ("targetNode", node)).Sending(("undo", true));

    public static Remedy MigrateBack(string node) => Kctl($"node drain {node} --undo --move").Anywhere()
        .Button("Migrate the VMs back", "drainNode", ("targetNode", node)).Sending(("undo", true), ("move", true));

    public static Remedy MigrateAway(string node) => Kctl($"node drain {node} --move").Anywhere()
        .Button("Migrate the VMs away", "drainNode", ("targetNode", node)).Sending(("move", true));

    public static Remedy SetPathMtu(string bytes) =>
        Kctl($"cluster set path-mtu {bytes}").Anywhere().Button($"Set the path MTU to {bytes}", "setCluster").Sending(("pathMtu", bytes));

    public static Remedy RenewToken(string name) =>
        Kctl($"set token {name} --expires 90d").Button("Renew the token", "renewToken", ("name", name)).Sending();

    /// <summary>It has no button, because it opens a port. A form can offer the rules.</summary>
    public static Remedy Publish(string[] rules, string network) => new($"kctl publish {string.Join(' ', rules)} --network {network}")
    {
        Arguments = ImmutableSortedDictionary<string, string>.Empty.Add("publish", string.Join(' ', rules)),
    };

    public static Remedy SetLinkUp(string vm, string network) => Kctl($"set vm {vm} --link up --network {network}").Anywhere();

    public static Remedy LiftInheritedGroups(string vm) => Kctl($"set vm {vm} --inherited-groups none").Anywhere();

    public static Remedy Unprotect(string vm) => Kctl($"set vm {vm} --protect=false").Anywhere();

    public static Remedy SetMachine(string vm, string machine) => Kctl($"set vm {vm} --machine {machine}").Anywhere();

    public static Remedy DetachNic(string nic, string network) => Kctl($"detach nic {nic} --network {network}");

    private static Remedy AddRule(string group, string list, string rule) =>
        new Remedy($"kctl set group {group} --{list} {ShellWord.Of(rule)}").Anywhere()
            .Button($"Allow {rule} in {group}", "setGroup", ("name", group)).Sending((list, new JsonArray(rule)));
}
