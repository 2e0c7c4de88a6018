using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.Access.Audience;

namespace Kcore.Daemon.Api.Access;

/// <summary>
/// All public routes with their roles, for <see cref="AccessGate"/>, <see cref="ApiQuery"/> and <see cref="OpenApiDocument"/>. No token reaches a route
/// that is missing here, such as the <see cref="NodeRoutes"/>. In a query, <c>!</c> marks a flag, and <c>*</c> a parameter that can be repeated.
/// </summary>
internal static class RouteTable
{
    private static readonly Lazy<ImmutableArray<ApiRoute>> Rows =
        new(() => [.. Vms(), .. Disks(), .. ImagesAndBackups(), .. Networks(), .. Nodes(), .. Reports(), .. Accounts()]);

    public static ImmutableArray<ApiRoute> All => Rows.Value;

    /// <returns>Null if the request is not for a public route.</returns>
    public static ApiRoute? Find(HttpContext context) => (context.GetEndpoint() as RouteEndpoint)?.RoutePattern.RawText is { } pattern
        ? All.FirstOrDefault(r => r.Path == pattern && r.Method == context.Request.Method)
        : null;

    private static ApiRoute[] Vms() =>
    [
        Get<ImmutableArray<VmSummary>>(Viewer, "/v1/vms", "listVms",
            "Lists the VMs of the cluster by name. `untilRestart` has the size of a running guest if that of the VM was changed. `protected` is false if "
            + "the VM should be protected, but is not now."),
        Post<CreateVmRequest, VmProgress>(Operator, "/v1/vms?dryRun!&update!&plannedNetwork*&plannedDisk!&plannedBytes", "createVm",
            "Creates a VM. `update` changes an existing VM to match, and moves it if `targetNode` is another node. With `anyNode`, Kcore chooses the "
            + "node. A `password` is stored as `passwordHash`. A dry run does not check NICs on a `plannedNetwork`, nor the image with `plannedDisk`. "
            + "`plannedBytes` lists the data on each disk, separated by commas.")
            with { Needs = [("plannedNetwork", "dryRun"), ("plannedDisk", "dryRun"), ("plannedBytes", "dryRun")] },
        Get<VmDetail>(Viewer, "/v1/vms/{name}", "getVm",
            "Describes a VM. `NAME@NODE` selects one of two VMs with the same name. Viewers get no `userData` and no `passwordHash`."),
        Patch<SetVmRequest, VmReceipt>(Operator, "/v1/vms/{name}", "setVm",
            "Changes the given settings of a VM. `isos` sets the content of the CD drives. `allowSpoofing` changes all NICs, or with `network` one. "
            + "`vlans` changes the NIC on `network`, or the only one that can be a trunk. "
            + "`labels` adds or changes labels. `sshKeys` and `password` count from the next start. An empty `description` or `password` removes it."),
        Delete<VmReceipt>(Operator, "/v1/vms/{name}?force!&keepDisk!", "deleteVm", "Deletes a VM. `force` also deletes a running one."),
        Post<VmReceipt>(Operator, "/v1/vms/{name}/start", "startVm", "Starts a VM."),
        Post<StopVmRequest, VmReceipt>(Operator, "/v1/vms/{name}/stop", "stopVm", "Shuts a VM down, and answers when it is off."),
        Post<StopVmRequest, VmReceipt>(Operator, "/v1/vms/{name}/restart", "restartVm", "Shuts a VM down, and starts it again."),
        Post<RenameVmRequest, VmReceipt>(Operator, "/v1/vms/{name}/rename", "renameVm", "Renames a stopped VM."),
        Post<CopyVmRequest, VmProgress>(Operator, "/v1/vms/{name}/copy", "copyVm",
            "Clones a VM in a task, by default on its node. `settings` has what differs from the original."),
        Post<MoveVmRequest, VmProgress>(Operator, "/v1/vms/{name}/move", "moveVm", "Moves a VM to another node."),
        Post<VmReceipt>(Operator, "/v1/vms/{name}/failover?force!&ownerIsOff!", "failOverVm",
            "Continues a protected VM with its replica. `force` accepts one that is out of date. `ownerIsOff` confirms that a silent owner is off."),
        Post<ChangeReceipt>(Operator, "/v1/vms/{name}/abandon?dryRun!", "abandonVm",
            "Gives up a VM of a dead node, so that a restore can use its name and its addresses. The caller confirms that the host is off. If the host "
            + "returns, it does not start the VM, and keeps its disks."),
        Get<VmPing>(Viewer, "/v1/vms/{name}/ping", "pingVm", "Tells whether the guest answers an echo request within 1 s."),
        Post<VmNicRequest, NicInfo>(Operator, "/v1/vms/{name}/nics", "attachVmNic",
            "Attaches a NIC to a VM. Its state is `Waiting` while the guest does not have it. A repeated request returns the same NIC."),
        Delete<NicInfo>(Operator, "/v1/vms/{name}/nics/{nic}", "detachVmNic",
            "Detaches the NIC with this network, MAC, address or device. Its state is `Detaching` while the guest still has it."),
        Upgrade(Operator, "/v1/vms/{name}/console", "openConsole",
            "Connects to the serial line, beginning with its last 64 KiB. The protocol is `kcore-console`."),
        Upgrade(Operator, "/v1/vms/{name}/screen", "openScreen", "Connects to screen, keyboard and mouse by RFB. The protocol is `kcore-screen`."),
        Get<Stream>(Operator, "/v1/vms/{name}/log?follow!", "getVmLog", "Returns the output of the serial line."),
    ];

    private static ApiRoute[] Disks() =>
    [
        Get<DiskReport>(Viewer, "/v1/disks?vm&local!", "listDisks",
            "Lists the disks of VMs and the kept ones. `state` is `Attached`, `Waiting`, `Detaching` or `Kept`."),
        Post<AttachDiskRequest, DiskInfo>(Operator, "/v1/vms/{name}/disks", "attachDisk", "Attaches a new disk, or with `from` a kept one."),
        Patch<SetDiskRequest, DiskInfo>(Operator, "/v1/vms/{name}/disks/{disk}", "setDisk", "Enlarges a data disk."),
        Delete<DiskInfo>(Operator, "/v1/vms/{name}/disks/{disk}", "detachDisk",
            "Detaches and keeps a data disk. Its state is `Detaching` while the guest uses it, or `Lost` if its file was missing."),
        Delete<ChangeReceipt>(OperatorOfAll, "/v1/kept-disks/{disk}?targetNode", "deleteKeptDisk", "Deletes a kept disk with its data."),
        Get<SnapshotReport>(Viewer, "/v1/snapshots?vm&local!", "listSnapshots", "Lists snapshots."),
        Post<SnapshotRequest, VmProgress>(Operator, "/v1/vms/{name}/snapshots", "createSnapshot", "Takes a snapshot of all disks."),
        Delete<ChangeReceipt>(Operator, "/v1/vms/{name}/snapshots/{snapshot}", "deleteSnapshot", "Deletes a snapshot."),
        Post<RollbackRequest, VmProgress>(Operator, "/v1/vms/{name}/snapshots/{snapshot}/rollback", "rollBackVm",
            "Gives a VM the disks of a snapshot. `snapshot` in the receipt has the former disks. `force` shuts a running VM down, and starts it again."),
        Upgrade(Operator, "/v1/vms/{name}/disk?point&since&moment&disks&disk&limit&sums&sumKey", "readDisk", "Serves a disk by the protocol `nbd`.")
            with { Needs = [("since", "point"), ("sumKey", "sums")] },
        Get<Stream>(Operator, "/v1/vms/{name}/uefi-variables", "getUefiVariables", "Returns the UEFI variables, compressed with gzip."),
        Get<Stream>(Operator, "/v1/vms/{name}/tpm", "getTpm", "Returns the state of the TPM, compressed with gzip."),
        Upgrade(Operator, "/v1/vms/{name}/snapshots/{snapshot}/disk?moment&disks&disk&limit&sums&sumKey", "readSnapshotDisk",
            "Serves a disk of a snapshot by the protocol `nbd`.") with { Needs = [("sumKey", "sums")] },
        Get<Stream>(Operator, "/v1/vms/{name}/snapshots/{snapshot}/uefi-variables", "getSnapshotUefiVariables", "Returns the UEFI variables of a snapshot."),
        Get<Stream>(Operator, "/v1/vms/{name}/snapshots/{snapshot}/tpm", "getSnapshotTpm", "Returns the state of the TPM in a snapshot."),
        Upgrade(Admin, "/v1/disks/{name}?id&bytes&disk&storage&targetNode", "uploadDisk", "Receives a disk for a new VM by the protocol `nbd`.")
            with { Needs = [("storage", "disk")] },
        Post<Stream, ChangeReceipt>(Admin, "/v1/disks/{name}/tpm?id&targetNode", "uploadTpm", "Receives the state of the TPM for a new VM."),
        Post<Stream, ChangeReceipt>(Admin, "/v1/disks/{name}?id&image&instance&uuid&backup&copyOf&targetNode", "completeUpload",
            "Completes the disks of a new VM with its UEFI variables."),
        Delete<ChangeReceipt>(Admin, "/v1/disks/{name}?id&targetNode", "cancelUpload", "Removes the disks that were received for a new VM."),
        Upgrade(Admin, "/v1/vms/{name}/transfers/{id}?disk*&bytes*&data*&keepAs", "beginTransfer",
            "Keeps empty disks for a VM while the connection lasts. The protocol is `nbd`."),
        Upgrade(Admin, "/v1/vms/{name}/transfers/{id}/{disk}", "transferDisk", "Receives a disk of a transfer by the protocol `nbd`."),
        Post<Stream, ChangeReceipt>(Admin, "/v1/vms/{name}/transfers/{id}/tpm", "transferTpm", "Receives the state of the TPM of a transfer."),
        Post<Stream, ChangeReceipt>(Admin, "/v1/vms/{name}/transfers/{id}", "completeTransfer",
            "Receives the UEFI variables, and makes the disks a snapshot or a kept disk."),
    ];

    private static ApiRoute[] ImagesAndBackups() =>
    [
        Get<ImmutableArray<ImageInfo>>(Viewer, "/v1/images?targetNode&all!", "listImages",
            "Lists the images that a node has or can download by name. `all` asks all nodes."),
        Post<PullImageRequest, VmProgress>(Admin, "/v1/images", "pullImage", "Downloads an image."),
        Delete<ChangeReceipt>(Admin, "/v1/images/{name}?targetNode", "deleteImage", "Deletes an image."),
        Get<ImmutableArray<BackupSummary>>(Viewer, "/v1/backups", "listSchedules", "Lists the backup schedules."),
        Post<CreateBackupRequest, ChangeReceipt>(Admin, "/v1/backups?update!&dryRun!", "createSchedule",
            "Creates a backup schedule. On the Unix socket, only root may do this. No answer contains `copySecret`."),
        Delete<ChangeReceipt>(Admin, "/v1/backups/{name}", "deleteSchedule", "Deletes a schedule. Its backups stay."),
        Post<RunBackupRequest, ChangeReceipt>(Operator, "/v1/backups/{name}/run", "runSchedule",
            "Begins backups of some or all VMs of a schedule. The schedule never merges these backups."),
        Post<RestoreBackupRequest, VmProgress>(Operator, "/v1/backups/{name}/restore", "restoreBackup",
            "Restores a VM or one of its disks in a task of a live node that has the directory. `as` creates a clone."),
        Get<ImmutableArray<SingleBackup>>(Viewer, "/v1/backups/{name}/vms/{vm}", "listBackups", "Lists the backups of a VM, oldest first."),
    ];

    private static ApiRoute[] Networks() =>
    [
        Get<ImmutableArray<GroupSummary>>(Viewer, "/v1/groups", "listGroups", "Lists the groups of guests."),
        Post<CreateGroupRequest, ChangeReceipt>(OperatorOfAll, "/v1/groups?update!&dryRun!", "createGroup", "Creates a group."),
        Get<GroupDetail>(Viewer, "/v1/groups/{name}?local!", "getGroup", "Describes a group with its members, counts and refused connections."),
        Delete<ChangeReceipt>(OperatorOfAll, "/v1/groups/{name}", "deleteGroup", "Deletes a group."),
        Get<ImmutableArray<NetworkSummary>>(Viewer, "/v1/networks?all!&specs!", "listNetworks",
            "Lists the networks. `all` includes `default`. `specs` returns the requests that create them again."),
        Post<CreateNetworkRequest, ChangeReceipt>(Admin, "/v1/networks?dryRun!&update!", "createNetwork", "Creates a network."),
        Post<NetworkPlanRequest, ImmutableArray<ChangeReceipt>>(Admin, "/v1/network-plan?update!", "planNetworks",
            "Checks several networks against each other, and changes nothing. `update=false` refuses changes of existing networks."),
        Get<NetworkDetail>(Viewer, "/v1/networks/{name}?targetNode", "getNetwork", "Describes a network."),
        Post<ChangeNetworkRequest, ChangeReceipt>(Admin, "/v1/networks/{name}?targetNode", "setNetwork",
            "Adds and removes published ports, and changes the given settings."),
        Delete<ChangeReceipt>(Admin, "/v1/networks/{name}?targetNode", "deleteNetwork",
            "Deletes a network. With `targetNode`, it is removed from this node only."),
        Post<ChangeReceipt>(Admin, "/v1/networks/{name}/reclaim", "reclaimAddresses", "Makes released addresses available again."),
        Post<ReleaseOrphansRequest, ReleasedOrphans>(Admin, "/v1/networks/{name}/release-orphans", "releaseOrphans",
            "Releases one or all orphaned addresses."),
        Get<NetworkAddresses>(Viewer, "/v1/ips?network&local!", "listAddresses", "Lists the addresses of `network`. `local` asks no quorum."),
        Post<ReserveNicRequest, NicReservation>(Admin, "/v1/reservations", "reserveAddress", "Reserves an address for a NIC."),
        Delete<ChangeReceipt>(Admin, "/v1/reservations/{network}/{name}", "unreserveAddress", "Releases a reserved address."),
        Get<ImmutableArray<NicInfo>>(Viewer, "/v1/nics?network&owner", "listNics",
            "Lists NICs. `owner` selects those of this node whose owner begins with the text. `state` is `Unknown` while a node does not answer."),
        Post<AttachNicRequest, NicInfo>(Admin, "/v1/nics?targetNode", "attachNic", "Attaches a NIC, and answers when it is ready."),
        Patch<SetNicRequest, NicInfo>(Admin, "/v1/nics/{network}/{name}", "setNic", "Changes the VLANs of a NIC that belongs to no VM."),
        Delete<ChangeReceipt>(Admin, "/v1/nics/{network}/{name}?keep!", "detachNic", "Detaches a NIC. `keep` reserves its address."),
        Post<MoveNicRequest, MovedNic>(Admin, "/v1/nics/{network}/{name}/move", "moveNic", "Moves a NIC to another node."),
    ];

    private static ApiRoute[] Nodes() =>
    [
        Get<ImmutableArray<NodeSummary>>(Viewer, "/v1/nodes", "listNodes", "Lists the nodes."),
        Get<NodeDetail>(Viewer, "/v1/nodes/{name}", "getNode", "Describes the node with this name or id."),
        Delete<ChangeReceipt>(Admin, "/v1/nodes/{name}?force!", "removeNode", "Removes another node permanently."),
        Post<DrainRequest, ChangeReceipt>(Admin, "/v1/node/drain?targetNode", "drainNode",
            "Makes a node refuse new NICs and pass on its vote. `undo` reverts this. With `move`, the `task` in the receipt moves its VMs away or back."),
        Post<LeaveRequest, ChangeReceipt>(Admin, "/v1/node/leave?targetNode", "leaveCluster", "Makes a node leave its cluster. `force` detaches its NICs."),
        Post<ResetRequest, ChangeReceipt>(Admin, "/v1/node/reset", "resetNode", "Makes this node forget its cluster, and restarts its daemon."),
        Post<ChangeReceipt>(Admin, "/v1/node/confirm", "confirmNode", "Confirms that this node can still be reached after `moveHostIp`."),
        Post<ChangeReceipt>(Admin, "/v1/node/retry-bridge", "retryBridge", "Makes this node try again to move its address to the bridge of a LAN."),
        Post<ChangeReceipt>(Admin, "/v1/node/wireguard-key", "rotateWireguardKey", "Replaces the WireGuard key of this node. `name` is the new public key."),
        Get<ClusterReport>(Viewer, "/v1/cluster", "getCluster", "Asks the leader for voters and learners, and how many may fail."),
        Post<ClusterSettingsRequest, ChangeReceipt>(Admin, "/v1/cluster/settings", "setCluster", "Changes a setting of the cluster."),
        Post<TransferLeaderRequest, ChangeReceipt>(Admin, "/v1/cluster/transfer-leader", "transferLeader", "Makes another voter the leader."),
        Post<ChangeReceipt>(Admin, "/v1/cluster/recover-finalize", "finalizeRecovery", "Releases the addresses that `kcored recover` holds back."),
        Get<ClusterKeys>(Admin, "/v1/cluster/keys", "listKeys", "Tells which node has which cluster key, without the keys themselves."),
        Post<RotateKeyRequest, ClusterKeys>(Admin, "/v1/cluster/keys", "rotateKey", "Starts a rotation of the cluster key."),
        Post<JoinTokenReply>(Admin, "/v1/cluster/token", "getJoinToken", "Returns the token for another node, which contains the cluster key."),
        Post<JoinClusterRequest, ChangeReceipt>(Admin, "/v1/cluster/join", "joinCluster", "Moves this node into the cluster of a token."),
        Get<ImmutableArray<LanNeighbour>>(Admin, "/v1/neighbours", "listNeighbours", "Lists the nodes on the LAN, also of other clusters."),
    ];

    private static ApiRoute[] Reports() =>
    [
        Get<VersionInfo>(Viewer, "/v1/version", "getVersion", "Returns version and name of this node."),
        Get<JsonObject>(Viewer, "/v1/openapi.json", "getOpenApi", "Returns this description."),
        Get<StatusReport>(Viewer, "/v1/status", "getStatus", "Returns this node's view of cluster, log and data plane."),
        Get<DoctorReport>(Viewer, "/v1/doctor", "getDoctor", "Runs every check."),
        Get<PlanReport>(ViewerOfAll, "/v1/plan", "getPlan", "Tells what the next pass over the kernel would change."),
        Get<string>(Viewer, "/v1/digest?not", "getDigest", "Returns the digest of the catalog. With `not`, it waits up to 30 s for another value."),
        Get<string>(ViewerOfAll, "/metrics", "getMetrics", "Returns metrics in the text format of Prometheus."),
        Get<UsageReport>(Viewer, "/v1/usage?all!", "getUsage", "Returns processors, memory, disk and traffic of this node or all nodes, with guests."),
        Get<UsageSeries>(Viewer, "/v1/usage/history?guest&range&targetNode", "getUsageHistory",
            "Returns the figures of a node or guest for the last `hour`, `day` or `week`. Points are 15 s, 10 minutes or an hour apart. Day and week "
            + "cover only nodes and VMs. A point without `cpu` has no measurement."),
        Get<EventInfo>(Viewer, "/v1/events?since&follow!&targetNode", "streamEvents", "Sends the events of a node after the sequence number `since`."),
        Get<EventReport>(Viewer, "/v1/events/recent?all!&brief!&limit&vm&targetNode", "listEvents",
            "Lists the latest events of a node or all nodes, oldest first. `limit` is 200 by default, and at most 1000."),
        Get<ImmutableArray<AlertSummary>>(Admin, "/v1/alerts", "listAlerts", "Lists the receivers of alerts."),
        Post<CreateAlertRequest, ChangeReceipt>(Admin, "/v1/alerts", "createAlert", "Creates a receiver of alerts, and sends it a test message."),
        Delete<ChangeReceipt>(Admin, "/v1/alerts/{name}", "deleteAlert", "Deletes a receiver of alerts."),
        Get<TaskReport>(Viewer, "/v1/tasks?local!", "listTasks", "Lists the tasks, oldest first."),
        Get<VmProgress>(Operator, "/v1/tasks/{id}", "followTask",
            "Sends the progress of a task until it ends. A drain has a line with `state` before each move, and one with `vm` after it."),
        Delete<TaskInfo>(Operator, "/v1/tasks/{id}", "cancelTask", "Cancels a task, and answers when it has ended."),
    ];

    private static ApiRoute[] Accounts() =>
    [
        Post<LoginRequest, LoginReply>(Anybody, "/v1/login", "logIn", "Exchanges the code of a login link for a token, once."),
        Post<ChangeReceipt>(Viewer, "/v1/logout", "logOut", "Revokes the token of the request.") with { Revokes = true },
        Get<AccountInfo>(Viewer, "/v1/whoami", "whoAmI", "Returns name, role and VMs of the caller."),
        Get<ImmutableArray<AccountInfo>>(Admin, "/v1/users", "listUsers", "Lists the users."),
        Post<CreateAccountRequest, AccountReceipt>(Admin, "/v1/users", "createUser", "Creates a user, or another login link for one."),
        Delete<ChangeReceipt>(Admin, "/v1/users/{name}", "deleteUser", "Deletes a user with all links and logins.") with { Revokes = true },
        Get<ImmutableArray<AccountInfo>>(Admin, "/v1/tokens", "listTokens", "Lists the tokens, without their secrets."),
        Post<CreateAccountRequest, AccountReceipt>(Admin, "/v1/tokens", "createToken", "Creates a token."),
        Delete<ChangeReceipt>(Admin, "/v1/tokens/{name}", "deleteToken", "Revokes a token.") with { Revokes = true },
    ];

    private static ApiRoute Get<TAnswer>(Audience audience, string target, string id, string text) =>
        new("GET", audience, target, id, text, null, typeof(TAnswer));

    private static ApiRoute Post<TAnswer>(Audience audience, string target, string id, string text) =>
        new("POST", audience, target, id, text, null, typeof(TAnswer));

    private static ApiRoute Post<TRequest, TAnswer>(Audience audience, string target, string id, string text) =>
        new("POST", audience, target, id, text, typeof(TRequest), typeof(TAnswer));

    private static ApiRoute Patch<TRequest, TAnswer>(Audience audience, string target, string id, string text) =>
        new("PATCH", audience, target, id, text, typeof(TRequest), typeof(TAnswer));

    private static ApiRoute Delete<TAnswer>(Audience audience, string target, string id, string text) =>
        new("DELETE", audience, target, id, text, null, typeof(TAnswer));

    private static ApiRoute Upgrade(Audience audience, string target, string id, string text) =>
        new("GET", audience, target, id, text, null, null);
}
