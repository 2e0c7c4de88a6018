using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Reports VMs for users: the current state of this node's VMs, and the last published state of all others.</summary>
internal sealed class VmReports(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmNics nics, VmDirectories directories, ProtectionService protection,
    DeviceService devices, VmAddresses addresses, HomeNamespace home, TimeProvider time)
{
    private static readonly TimeSpan EchoTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan EchoInterval = TimeSpan.FromMilliseconds(100);

    private readonly DiskStore _disks = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Returns all VMs of the cluster, ordered by name and node.</summary>
    public ImmutableArray<VmSummary> List()
    {
        CatalogSnapshot now = catalog.Current.Current;
        IEnumerable<(NodeId Node, VmSummary Vm)> own = table.Current.Current.Records.Values.Where(v => v.IsHere)
            .Select(v => (self.Id, Summarise(v) with
            {
                Protected = protection.Describe(v)?.IsComplete,
                Ha = HaOf(v, now),
                StartedAt = locals.Of(v).Status.Current.StartedAt,
                InstanceId = nics.InstanceOf(v),
                AddressLearnt = IsLearnt(v),
                ReplicaNode = ReplicaNodeOf(v.Id, now),
            }));
        var byAttachment = now.View.Nics.ToDictionary(n => n.Fact.AttachmentId, n => n.Fact);
        IEnumerable<(NodeId Node, VmSummary Vm)> others = now.View.Vms.Where(v => v.Node != self.Id).Select(v => (v.Node, Summarise(v, now, byAttachment)));
        return
        [
            .. WithoutMoved(own.Concat(others), v => v.Vm.Id, v => v.Vm.State == nameof(VmState.Moving))
                .GroupBy(v => v.Vm.Id)
                .SelectMany(same => WithOldCopies([.. same], now))
                .OrderBy(v => v.Name, StringComparer.Ordinal)
                .ThenBy(v => v.Node, StringComparer.Ordinal),
        ];
    }

    /// <summary>
    /// Explains which of several rows of one VM are old copies of it. The row of a node that does not answer can also be that of a protected VM, which has started on another node.
    /// </summary>
    internal static IEnumerable<VmSummary> WithOldCopies((NodeId Node, VmSummary Vm)[] same, CatalogSnapshot now)
    {
        NodeId? owner = OwnerOf(same[0].Vm.Name, [.. same.Select(v => v.Node)], now.View);
        return same.Select(v => owner is null || v.Node == owner || v.Vm.State == nameof(VmState.Unknown) ? v.Vm : v.Vm with
        {
            Reason = $"this is an old copy from a failed move; the VM is on node {now.NameOf(owner.Value)}, and kctl delete vm {v.Vm.Name}@{v.Vm.Node} deletes the copy",
        });
    }

    /// <summary>Leaves out the protection and the start time, which only lists and descriptions show.</summary>
    public VmSummary Summarise(VmRecord vm)
    {
        VmStatus status = locals.Of(vm).Status.Current;
        NicInfo? first = nics.Of(vm).FirstOrDefault();
        return new VmSummary(
            vm.ShortId, vm.Name, vm.Spec.Cpus, vm.Spec.MemoryBytes, vm.DiskBytes ?? 0, status.State.ToString(), status.Reason, self.Name,
            first?.Address?.Split('/')[0] ?? first?.LearntAddress)
        {
            Ipv6Address = first?.Ipv6Address?.Split('/')[0] ?? first?.LearntIpv6Address,
            DrainedFrom = vm.DrainedFrom is { } node ? catalog.Current.Current.NameOf(node) : null,
            CreatedAt = vm.CreatedAt,
            Networks = [.. vm.Nics.Select(n => n.Network).Distinct(StringComparer.Ordinal)],
            UntilRestart = status.SizeUntilRestart(vm),
            NeedsRestart = PendingChanges(status.SizeUntilRestart(vm), status.Process is not null && nics.HasNextAddress(vm)),
            Description = vm.Spec.Description,
            Apart = vm.Spec.Apart,
            Labels = VmNotes.LabelsIn(vm.Spec.Labels),
        };
    }

    public VmReceipt Receipt(string verb, VmRecord vm, ImmutableArray<string> fields) => new(verb, Summarise(vm), fields, []);

    public IEnumerable<VmSpecInfo> Specs() =>
        table.Current.Current.Records.Values.Where(vm => vm.IsHere).Select(vm => new VmSpecInfo(vm.Name, self.Name, SpecOf(vm)));

    public VmDetail Describe(VmRecord vm)
    {
        VmStatus status = locals.Of(vm).Status.Current;
        string disk = Path.GetFullPath(directories.Of(vm).Disk);
        VmCopyInfo? copyInfo = protection.Describe(vm);
        CatalogSnapshot now = catalog.Current.Current;
        Group[] inherited = [.. now.View.Groups.IntersectBy(GroupList.Read(vm.Spec.InheritedGroups), g => g.Name, StringComparer.Ordinal)];
        return new VmDetail
        {
            Summary = Summarise(vm) with
            {
                Protected = copyInfo?.IsComplete,
                Ha = HaOf(vm, now),
                StartedAt = status.StartedAt,
                AddressLearnt = IsLearnt(vm),
            },
            DesiredState = vm.IsWanted ? "running" : "stopped",
            Restart = VmRequest.NameOf(vm.Spec.Restart),
            Hypervisor = NameOf(RunningKind(vm, status)) + (status.HypervisorVersion is { } version ? $", {version}" : ""),
            CpuType = vm.Hypervisor == HypervisorKind.QemuTcg ? null : vm.Spec.Processor?.Model ?? VmProcessor.OfHost,
            CpuLevel = vm.Hypervisor == HypervisorKind.QemuTcg ? null : vm.Spec.Processor?.LevelName(),
            Restarts = status.Restarts,
            StartedAt = status.StartedAt,
            CreatedAt = vm.CreatedAt,
            Nics =
            [
                .. vm.Nics.Zip(NicsOf(vm), (nic, info) => info is null
                    ? new VmNicInfo(nic.Network, "", null, "", "", nameof(ObjectState.Pending), "not attached yet")
                    : new VmNicInfo(nic.Network, info.Mac, info.Address, info.Device, nics.AssignmentOf(info), info.State, info.Reason)
                    {
                        Name = nic.Number == 0 ? null : info.Name,
                        NextAddress = addresses.NextOf(vm, nic)?.ToString(),
                        Link = nic.IsLinkDown == true ? "down" : null,
                        Ipv6Address = info.Ipv6Address,
                        LearntAddress = info.LearntAddress,
                        LearntIpv6Address = info.LearntIpv6Address,
                        LearntByDhcp = info.LearntByDhcp,
                        AllowSpoofing = nic.AllowSpoofing ? true : null,
                        Vlans = nic.Vlans.Text,
                    }),
            ],
            Disks =
            [
                new VmDiskInfo(
                    disk, vm.DiskBytes ?? 0, Host.Files.UsedBytes(disk),
                    ShownUrl.Of(vm.Image.Asked), vm.Image.Sha256 ?? "", ShownUrl.Of(vm.Image.Source) ?? "")
                {
                    Name = VmDisk.Boot,
                    StorageName = vm.Storage,
                },
                .. DisksOf(vm).Skip(1).Select(d => new VmDiskInfo(d.Path, d.SizeBytes, d.UsedBytes, "", "", "")
                {
                    Name = d.Name,
                    Reason = d.Reason,
                    ReadOnly = d.ReadOnly,
                }),
            ],
            Warnings = [.. WarningsOf(vm), .. new[] { OrderWarning(vm), addresses.ProblemOf(vm) }.OfType<string>()],
            Devices = devices.Of(vm),
            Progress = status.Progress,
            Spec = SpecOf(vm),
            InstanceId = nics.InstanceOf(vm),
            Uuid = vm.Identity?.Uuid.ToString(),
            Layout = VmLayouts.Of(vm),
            GenerationId = vm.Identity?.Generation.ToString(),
            Copy = copyInfo,
            Groups = [.. now.View.Groups.Where(g => g.Includes(vm.Name)).Select(InfoOf)],
            InheritedGroups = inherited.Length == 0 ? null : [.. inherited.Select(InfoOf)],
            Published = [.. PortsOf(vm).Select(port => new VmPortInfo(port.Network, port.Rule) { Urls = port.Urls })],
            Snapshots = [.. SnapshotFiles.Of(directories.Of(vm)).Select(s => _snapshots.Describe(s, self.Name))],
        };
    }

    /// <summary>Returns the NICs in the order of the record, with null for each NIC that is not attached. The state says whether the guest has the NIC.</summary>
    public ImmutableArray<NicInfo?> NicsOf(VmRecord vm)
    {
        NicReadings? guest = locals.Of(vm).Status.Current.Nics;
        return [.. vm.Nics.Zip(nics.Of(vm), (nic, info) => (nic.Stage, guest?.Waiting.GetValueOrDefault(nic.Key)) switch
        {
            (VmNicStage.Leaving, var reason) => info is null ? null : info with { State = "Detaching", Reason = reason },
            (_, { } reason) => info is null ? null : info with { State = "Waiting", Reason = reason },
            _ => info,
        })];
    }

    /// <summary>Returns the disks of a VM of this node. It boots from the first one.</summary>
    public ImmutableArray<DiskInfo> DisksOf(VmRecord vm)
    {
        DiskReadings? guest = locals.Of(vm).Status.Current.Disks;
        string boot = directories.Of(vm).Disk;
        return
        [
            new DiskInfo(VmDisk.Boot, vm.Name, self.Name, "Attached", vm.DiskBytes ?? 0, Host.Files.UsedBytes(boot), boot)
            {
                StorageName = vm.Storage,
            },
            .. vm.Disks.Select(d =>
            {
                string? reason = guest?.Waiting.GetValueOrDefault(d.Name);
                string path = _disks.Of(vm.Name).FirstOrDefault(f => (f.Name, f.Storage) == (d.Name, d.Storage))?.Path ?? "";
                return new DiskInfo(d.Name, vm.Name, self.Name, d.IsLeaving ? "Detaching" : reason is null ? "Attached" : "Waiting", d.Bytes, Host.Files.UsedBytes(path), path)
                {
                    StorageName = d.Storage,
                    ReadOnly = d.IsReadOnly ? true : null,
                    Backup = d.IsOmitted ? false : null,
                    Reason = reason,
                };
            }),
        ];
    }

    /// <summary>Pings the first address of the VM, or asks the guest for a learnt one. Waits at most one second.</summary>
    public async Task<VmPing> PingAsync(VmRecord vm, CancellationToken token)
    {
        VmSummary summary = Summarise(vm);
        if (summary.Address is not { } address)
        {
            string? obstacle = vm.Nics is [{ IsLinkDown: not true }, ..] ? null : "its first NIC is missing, or has its link down";
            return new VmPing(null, false, summary.State, summary.Reason ?? obstacle);
        }

        bool answers = nics.Of(vm) is [{ Address: null } nic, ..]
            ? summary.State is nameof(VmState.Running) or nameof(VmState.Moving)
                && await new PortQuestion(nic.Device, PhysicalAddress.Parse(nic.Mac), IPAddress.Parse(address))
                    .IsAnsweredAsync(home, EchoTimeout, time, token)
            : summary.State == nameof(VmState.Running) && await AnswersAsync(IPAddress.Parse(address), token);
        return new VmPing(address, answers, summary.State, summary.Reason);
    }

    private CreateVmRequest? SpecOf(VmRecord vm) => vm.Phase == VmPhase.Unreadable
        ? null
        : VmRequest.Of(vm, self.Name, vm.Protection?.Chosen is { } copy ? catalog.Current.Current.NameOf(copy) : null);

    private static VmGroupInfo InfoOf(Group group) => new(group.Name, group.Spec.Allow) { Outgoing = group.Spec.Outgoing };

    private bool? IsLearnt(VmRecord vm) =>
        nics.Of(vm) is [{ LearntAddress: not null } or { LearntIpv6Address: not null }, ..] ? true : null;

    private async Task<bool> AnswersAsync(IPAddress address, CancellationToken token)
    {
        using EchoSocket? socket = EchoSocket.Open(out _);
        if (socket is null || !socket.TrySend(address))
        {
            return false;
        }

        return await TimeLimit.TryAsync(
            async limited =>
            {
                // A booting guest may miss the first ping, and a user waits for it.
                await using ITimer repeats = time.CreateTimer(_ => socket.TrySend(address), null, EchoInterval, EchoInterval);
                while (!address.Equals(await socket.ReceiveAsync(limited)))
                {
                    // Another host has answered, or reports an error.
                }
            },
            EchoTimeout,
            time,
            token);
    }

    /// <param name="hasUsers">Whether the VM has just been created with the disk of an earlier one, whose keys the request need not repeat.</param>
    public static ImmutableArray<string> WarningsOf(VmRecord vm, bool hasUsers = false) =>
        !hasUsers && vm is { Image.IsNone: false, Hardware: null }
        && vm.Spec is { SshKeys.IsEmpty: true, UserData: null, PasswordHash: null or GuestPassword.Removed }
        ? [$"nobody can log in: the VM has no SSH key and no password; it gets a key with: kctl set vm {vm.Name} --ssh-key ~/.ssh/id_ed25519.pub"]
        : vm.Spec.SshKeys.Any(SshKeyLine.HasSeveralKeys) ? [$"an entry of the SSH keys {SshKeyLine.SeveralKeys}"]
        : [];

    /// <summary>Returns a warning if the VM waits for one that cannot answer, or null.</summary>
    public string? OrderWarning(VmRecord vm) =>
        vm.Spec.After is not { } order ? null : List().FirstOrDefault(v => v.Name == order.Vm) switch
        {
            null => $"VM '{order.Vm}' does not exist, so each start of VM '{vm.Name}' waits for {order.Seconds} s",
            { Address: null } =>
                $"Kcore knows no address of VM '{order.Vm}' yet; until then, each start of VM '{vm.Name}' waits for {order.Seconds} s",
            _ => null,
        };

    /// <summary>Returns the node of the VM with this name. Null if there is none.</summary>
    /// <param name="preferred">This node takes precedence if several have a VM with this name, then the serving node.</param>
    public NodeId? PlaceOf(string name, NodeId? preferred) => Places(name) is [var first, ..] places ? places.FirstOrDefault(p => p.Node == preferred, first).Node : null;

    /// <summary>Finds the node of a VM, given as <c>NAME</c> or <c>NAME@NODE</c>.</summary>
    /// <exception cref="RefusedException">The VM does not exist, or several nodes have a VM with this name.</exception>
    public (string Name, NodeId Node) Locate(string text)
    {
        CatalogSnapshot now = catalog.Current.Current;
        (string name, string? node) = text.Split('@', 2) is [var before, var after] ? (before, after) : (text, null);
        NodeId? wanted = node is null
            ? null
            : now.FindNode(node)
                ?? throw Errors.NotFound($"node '{node}' does not exist", Remedy.ListNodes);
        (NodeId Node, UInt128 Id)[] places = [.. Places(name).Where(p => wanted is null || p.Node == wanted)];
        NodeId[] meant = [.. places.Select(p => p.Node)];
        if (places.DistinctBy(p => p.Id).Count() == 1 && OwnerOf(name, meant, now.View) is { } owner)
        {
            return (name, owner);
        }

        return meant switch
        {
            [var one] => (name, one),
            [] => throw Errors.NotFound($"VM '{text}' does not exist", Remedy.ListVms),
            _ => throw Errors.Precondition(
                $"VM '{name}' exists on {meant.Length} nodes, because it was created on both sides of a network split",
                Remedy.ShowVm($"{name}@{now.NameOf(meant[0])}"),
                [.. meant.Select(now.NameOf), "every command accepts the name with the node"]),
        };
    }

    /// <summary>Returns the forwarded ports that lead to a VM of this node, also before the catalog has its NICs.</summary>
    public IEnumerable<ForwardedPort> PortsOf(VmRecord vm) =>
        from port in ForwardedPorts.In(catalog.Current.Current)
        where (port.NetworkNode ?? self.Name) == self.Name && vm.Nics.Any(nic => nic.Network == port.Network)
        where GuestPattern.IsNicOf(port.Guest ?? port.Target, vm.Name)
        select port;

    /// <summary>Returns the nodes that have a VM with this name, starting with this node.</summary>
    private (NodeId Node, UInt128 Id)[] Places(string name)
    {
        IEnumerable<(NodeId Node, UInt128 Id, bool IsMoving)> own = table.Current.Current.Find(name) is { IsHere: true } vm
            ? [(self.Id, vm.Id, vm.Phase == VmPhase.Leaving)]
            : [];
        IEnumerable<(NodeId Node, UInt128 Id, bool IsMoving)> others = catalog.Current.Current.View.Vms
            .Where(v => v.Fact.Name == name && v.Node != self.Id)
            .Select(v => (v.Node, v.Fact.Id, v.Fact.State == VmState.Moving));
        return [.. WithoutMoved(own.Concat(others), v => v.Id, v => v.IsMoving).Select(v => (v.Node, v.Id))];
    }

    /// <summary>
    /// If several nodes have the same VM, returns the one to which the log has given its addresses. The others have an old copy: a move to them had failed while they could
    /// not be reached, and the VM has moved on since then. Null if there is only one node, or if the log does not tell.
    /// </summary>
    private static NodeId? OwnerOf(string name, NodeId[] nodes, CatalogView view) => nodes.Length > 1
        && nodes.Where(n => view.Leases.Values.Any(l => l.Node == n && GuestPattern.IsNicOf(l.NicName, name))).ToArray() is [var owner] ? owner : null;

    /// <summary>
    /// Removes duplicates at the end of a move, when both nodes briefly publish the VM. It belongs to the node where its state is not <c>Moving </c>.
    /// </summary>
    private static IEnumerable<T> WithoutMoved<T, TId>(IEnumerable<T> vms, Func<T, TId> idOf, Func<T, bool> isMoving) =>
        vms.GroupBy(idOf).SelectMany(same => same.All(isMoving) ? same : same.Where(v => !isMoving(v)));

    private static VmSummary Summarise(HostedVm vm, CatalogSnapshot now, IReadOnlyDictionary<AttachmentId, NicFact> byAttachment)
    {
        bool isHeard = now.Gossip.Members.Find(vm.Node) is { Status: MemberStatus.Alive or MemberStatus.Suspect };
        NicFact?[] nics = [.. vm.Fact.Attachments.Select(a => byAttachment.GetValueOrDefault(a))];
        NicFact? first = nics.FirstOrDefault();
        return new VmSummary(
            "vm-" + vm.Fact.Id.ToString("x32", CultureInfo.InvariantCulture)[..8], vm.Fact.Name, vm.Fact.Cpus, vm.Fact.MemoryBytes, vm.Fact.DiskBytes,
            isHeard ? vm.Fact.State.ToString() : nameof(VmState.Unknown),
            isHeard ? vm.Fact.Reason : FailoverText.Of(vm, now, RestoreAdvice.CommandFor(vm.Fact, now)?.Command),
            now.NameOf(vm.Node), (first?.Address ?? first?.Learnt.V4)?.ToString())
        {
            Ipv6Address = first is { HasIpv6: true, Address: { } own }
                && now.View.NetworksByUid.GetValueOrDefault(first.Network)?.Prefix6 is { } prefix
                ? Ipv6.AddressOf(prefix, own).ToString()
                : first?.Learnt.V6?.ToString(),
            AddressLearnt = (first?.Learnt.V4 ?? first?.Learnt.V6) is null ? null : true,
            DrainedFrom = vm.Fact.DrainedFrom is { } node ? now.NameOf(node) : null,
            CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds(vm.Fact.CreatedAt),
            Networks = [.. nics.OfType<NicFact>().Select(n => now.View.NetworksByUid.GetValueOrDefault(n.Network)?.Name).OfType<string>().Distinct()],
            UntilRestart = vm.Fact.UntilRestart,
            NeedsRestart = PendingChanges(vm.Fact.UntilRestart, vm.Fact.HasNextAddress),
            InstanceId = vm.Fact.Instance,
            Apart = vm.Fact.Apart,
            Description = vm.Fact.Description,
            Labels = VmNotes.LabelsIn(vm.Fact.Labels),
            Protected = vm.Fact.Cover == VmCover.None ? null : isHeard && vm.Fact.Cover == VmCover.Complete,
            Ha = HaReports.Of(vm, isHeard, now),
            ReplicaNode = ReplicaNodeOf(vm.Fact.Id, now),
            StartedAt = isHeard && vm.Fact.StartedAt > 0 ? DateTimeOffset.FromUnixTimeSeconds(vm.Fact.StartedAt) : null,
        };
    }

    private static ImmutableArray<string>? PendingChanges(VmSize? present, bool hasNextAddress) => (present, hasNextAddress) switch
    {
        (null, false) => null,
        (null, true) => ["address"],
        (_, false) => ["size"],
        _ => ["size", "address"],
    };

    private VmHa? HaOf(VmRecord vm, CatalogSnapshot now) =>
        protection.StatusOf(vm) is { } status ? HaReports.Of(status.State, status.Cause?.Text, vm.Protection!.Peer, now) : null;

    private static string? ReplicaNodeOf(UInt128 vm, CatalogSnapshot now) =>
        now.View.Protections.GetValueOrDefault(vm) is { IsComplete: true, Ending: ReplicationEnd.None } row ? now.NameOf(row.Copy) : null;

    private static HypervisorKind RunningKind(VmRecord vm, VmStatus status) =>
        vm.Hypervisor != HypervisorKind.CloudHypervisor && status.Process?.CommandLine() is [_, _, ..] arguments
            ? LiveGuest.KindOf(arguments) : vm.Hypervisor;

    private static string NameOf(HypervisorKind kind) => kind switch
    {
        HypervisorKind.CloudHypervisor => "cloud-hypervisor",
        HypervisorKind.QemuKvm => "qemu",
        _ => "qemu (no KVM)",
    };
}
