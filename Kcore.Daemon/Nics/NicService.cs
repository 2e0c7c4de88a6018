using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Netlink;

namespace Kcore.Daemon.Nics;

/// <summary>Attaches and detaches NICs of this node. Attaching is idempotent: a repeated call returns the existing NIC.</summary>
internal sealed partial class NicService(
    LocalNode self, CatalogHub catalog, AttachmentTable table, NicFaults faults, QuorumMonitor quorum, DataplaneReports kernel, Published<ServiceStatus> services, NodeIdentity identity, EventLog events, TimeProvider time)
    : INics
{
    private const int MaxNicsPerNode = 4096;

    /// <summary>BR_MAX_PORTS of the kernel (net/bridge/br_private.h), without the reserved number 0.</summary>
    private const int MaxBridgePorts = 1023;

    /// <summary>Without a quorum the caller must receive an answer within ten seconds. One second is left for the request and the response.</summary>
    private static readonly TimeSpan AddressTimeout = TimeSpan.FromSeconds(9);

    /// <summary>
    /// With a quorum the address is only late, for example because several nodes restart one after the other. A late answer is better than an error. Clients
    /// wait for at least 30 seconds, and the device needs some of them.
    /// </summary>
    private static readonly TimeSpan LateAddressTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan QuorumInterval = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan DeviceTimeout = TimeSpan.FromSeconds(10);

    /// <summary>A new network in the LAN is pending until the host has moved its address to the bridge, and has checked its connections.</summary>
    private static readonly TimeSpan LanTimeout = TimeSpan.FromSeconds(45);
    private static readonly TimeSpan ResolverTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(3);

    public Task<NicInfo> AttachAsync(AttachNicRequest body, CancellationToken token) => AttachAsync(body, inheritedGroups: [], token);

    public async Task<NicInfo> AttachAsync(AttachNicRequest body, ValueList<string> inheritedGroups, CancellationToken token)
    {
        NicRequest request = NicRequest.Check(body) with { InheritedGroups = inheritedGroups };
        CatalogSnapshot now = await WithMeshAsync(request.Network, token);
        Network network = Usable(request, now);
        string? guestIdentity = request.Netns is { } netns ? Identify(netns) : null;
        if (request.Device is { } device)
        {
            guestIdentity = await PortAsync(device, network, token);
            request = WithReservedName(request, network, now);
            if (Predecessor(request, guestIdentity, network.Uid, table.Current.Current, kernel.Status.Current) is { } ended)
            {
                table.Change(ended.Id, r => r.Port == ended.Port ? r with { Releasing = true } : null);
            }
        }

        AttachmentRecord record = Reserve(request, guestIdentity, network, now);
        if (!record.Local)
        {
            record = await WithAddressAsync(record, token);
        }

        if (record.Address is not null)
        {
            events.Add(
                EventTypes.AddressAllocated, $"NIC {record.Name} on {record.NetworkName} has {record.Address}", self.Id.ToString(),
                record.NetworkName, ("mac", DerivedNames.MacText(record.Mac)));
        }

        return await ReadyAsync(record, network, token);
    }

    /// <summary>Changes whether the guest of a NIC may send with other addresses. The device stays. Does nothing if this node has no such NIC.</summary>
    public void SetSpoofing(string network, string name, bool isAllowed) =>
        Change(network, name, nic => nic with { AllowSpoofing = isAllowed });

    /// <summary>Gives the NIC of a VM the groups that its record names. Does nothing if this node has no such NIC.</summary>
    public void SetInheritedGroups(string network, string name, ValueList<string> groups) =>
        Change(network, name, nic => nic with { InheritedGroups = groups });

    /// <summary>Stores only a real change, because the loop of each VM repeats its settings.</summary>
    private void Change(string network, string name, Func<AttachmentRecord, AttachmentRecord> change)
    {
        foreach (AttachmentRecord nic in table.Current.Current.Named(name).Where(r => r.Name == name && r.NetworkName == network))
        {
            if (!nic.Releasing && change(nic) != nic)
            {
                table.Change(nic.Id, change);
            }
        }
    }

    /// <param name="keep">Reserve the address for the NIC.</param>
    public async Task<ChangeReceipt> DetachAsync(string networkName, string nicName, bool keep, CancellationToken token)
    {
        string name = ObjectName.Check(nicName, "NIC");
        string network = ObjectName.Check(networkName, "network");
        await EndedAsync(name, network, token);
        AttachmentRecord released = table.Change(now => now.Wanted.FirstOrDefault(r => r.Name == name && r.NetworkName == network) is { } record ? Released(record, keep) : null)
            ?? throw NotHere(name, network);
        bool isKept = released.Keep && released.Address is not null;
        events.Add(
            EventTypes.AddressReleased,
            $"NIC {name} on {network} detached{(released.Local ? "" : $"; {released.Address} is {(isKept ? "reserved for it" : IsReused(released) ? "assigned again after a quarantine" : "not assigned to other NICs")}")}",
            self.Id.ToString(),
            network);

        // A time-out is no error: the released record is durable, and LeaseLoop completes the release.
        await TimeLimit.TryAsync(GoneAsync, ReleaseTimeout, time, token);
        return new ChangeReceipt("detached", "NIC", name, self.Name);

        // Wait until the device is removed, because the caller may reuse its name. Releasing the address needs a quorum and can finish later.
        async Task GoneAsync(CancellationToken limited)
        {
            await kernel.Status.WhenAsync(s => s.Networks.GetValueOrDefault(network)?.Nics.GetValueOrDefault(name)?.AttachmentId != released.Key, limited);
            if (!released.IsResting)
            {
                await table.Current.WhenAsync(s => !s.Records.ContainsKey(released.Id), limited);
            }

            // Also wait for the catalog. Scripts often delete the network next, which is refused while the catalog lists a NIC on it.
            await catalog.Current.WhenAsync(
                s => (released.IsResting || !s.View.Leases.TryGetValue(released.Id, out LeaseFact? lease) || lease.IsReserved) && !s.View.NicsOf(released.Network).Any(n => n.Fact.AttachmentId == released.Id),
                limited);
        }
    }

    /// <exception cref="RefusedException">The NIC is arriving, or its device belongs to another program and would become a NIC again immediately.</exception>
    private AttachmentRecord Released(AttachmentRecord nic, bool keep)
    {
        if (nic.State == NicState.Arriving)
        {
            throw Arriving(nic);
        }

        if (nic.Port is not null && kernel.Status.Current.Of(nic) is { IsGuestGone: false })
        {
            throw Errors.Precondition(
                $"NIC '{nic.Name}' is the device {nic.Device}, which another program has added to {DerivedNames.Bridge(nic.NetworkName)}",
                Remedy.ShowNic(nic.Name, nic.NetworkName),
                "shut the guest down first",
                $"ip link set {ShellWord.Of(nic.Device)} nomaster on node {self.Name} removes only the device");
        }

        return nic with { Releasing = true, Keep = (keep || nic.Keep) && !nic.Local };
    }

    private bool IsReused(AttachmentRecord record) =>
        catalog.Current.Current.View.NetworksByUid.TryGetValue(record.Network, out Network? network) && network.Spec.Reuse == AddressReuse.Quarantine;

    /// <summary>Returns the NICs with this name on this node, with their present state.</summary>
    public ImmutableArray<NicInfo> Own(string name) => Own(r => r.Name == name);

    /// <summary>Returns the NICs of this node whose label is or begins with this text.</summary>
    public ImmutableArray<NicInfo> OwnedBy(string owner) => Own(r => r.Owner?.StartsWith(owner, StringComparison.Ordinal) == true);

    private ImmutableArray<NicInfo> Own(Func<AttachmentRecord, bool> isMeant)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ReconcileStatus state = kernel.Status.Current;
        return [.. table.Current.Current.Wanted.Where(isMeant).Select(r => Describe(r, now, state))];
    }

    /// <summary>Returns all NICs of the cluster, or of one network. Those of this node show their present state.</summary>
    /// <exception cref="RefusedException">The network does not exist.</exception>
    public ImmutableArray<NicInfo> List(string? networkName)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ReconcileStatus state = kernel.Status.Current;
        IEnumerable<NicInfo> own = table.Current.Current.Wanted.Select(r => Describe(r, now, state));
        IEnumerable<NicInfo> others = now.View.Nics.Concat(now.View.Arriving.Values).Where(n => n.Node != self.Id).Select(n => Describe(n, now));
        ImmutableArray<NicInfo> listed =
        [
            .. own.Concat(others)
                .Where(n => networkName is null || string.Equals(n.Network, networkName, StringComparison.Ordinal))
                .OrderBy(n => n.Network, StringComparer.Ordinal).ThenBy(n => n.Name, StringComparer.Ordinal).ThenBy(n => n.Node, StringComparer.Ordinal),
        ];
        if (listed.IsEmpty && networkName is not null)
        {
            _ = now.View.Copies(networkName);
        }

        return listed;
    }

    /// <summary>
    /// Waits until the devices of all NICs with this name pass frames. After a hand-over to this node, the guest should continue only then, because its connections would
    /// wait long for the repetition of a lost packet.
    /// </summary>
    /// <returns>False if a device is not ready within the limit.</returns>
    public async Task<bool> OpenedAsync(string name, TimeSpan limit, CancellationToken token)
    {
        bool IsOpen(ReconcileStatus s) => table.Current.Current.Wanted.Where(r => r.Name == name).All(r => s.Of(r) is { Failure: null, IsClosed: false });
        return IsOpen(await kernel.Status.WhenAsync(IsOpen, limit, time, token));
    }

    private Network Usable(NicRequest request, CatalogSnapshot now)
    {
        Witnesses.Exclude(self, "NICs");
        Network network = now.View.Find(request.Network, self.Id);
        MoveCheck.CheckNetwork(network, self.Id, self.Name, self.VxlanDisabled);
        if (network.Home is null && !network.Spec.Nodes.Contains(self.Id))
        {
            throw Errors.Precondition(
                $"network '{network.Name}' is not on node {self.Name}", KctlCommand.Of(network.Name, network.Spec, self.Name));
        }

        CheckAddress(request.Address, network, now.View);
        return network;
    }

    /// <param name="address">The address that a guest requests, or null.</param>
    /// <exception cref="RefusedException">No guest of the network can have it.</exception>
    public static void CheckAddress(IPAddress? address, Network network, CatalogView view)
    {
        if (address is not null && !network.Spec.HasGateway)
        {
            throw Errors.Invalid(
                $"ip {address} cannot be assigned, because the subnet of network '{network.Name}' is unknown",
                Remedy.Run($"kctl get networks {network.Name} -o yaml"),
                "its guests get their addresses from the LAN",
                "gatewayIp in its manifest sets the subnet");
        }

        if (address is { } wanted && (!network.Spec.Subnet.Contains(wanted) || wanted.Equals(network.Spec.Gateway)))
        {
            throw Errors.Invalid(
                $"ip {wanted} is not an address guests of network '{network.Name}' can have",
                Remedy.ShowNetwork(network.Name), $"subnet: {network.Spec.Subnet}", $"gateway: {network.Spec.Gateway}");
        }

        if (address is not null)
        {
            LanAddresses.CheckGuest(address, network, view);
        }

        if (network.Spec.IsTranslated && address is { } inRange && GuestRange.Of(network.Spec) is var range && !range.Contains(inRange))
        {
            throw Errors.Invalid(
                $"ip {inRange} is outside the range of network '{network.Name}'",
                Remedy.ShowNetwork(network.Name), $"range: {range.First} to {range.Last}");
        }
    }

    /// <summary>Returns the identity of the network namespace. Checked before an address is allocated, so that a wrong path allocates nothing.</summary>
    private static string? Identify(string path)
    {
        if (!File.Exists(path))
        {
            throw Errors.NotFound($"network namespace {path} does not exist", Remedy.Run("ip netns list"));
        }

        try
        {
            return GuestNamespace.Identify(path);
        }
        catch (NetlinkException e)
        {
            throw Errors.Invalid($"{path} is not a network namespace", Remedy.Run("ip netns list"), e.Message);
        }
    }

    private async Task<AttachmentRecord> WithAddressAsync(AttachmentRecord record, CancellationToken token)
    {
        long began = time.GetTimestamp();
        var read = new Watch(time);
        while (true)
        {
            read.Read(faults.Refusals);
            AttachmentSet set = read.Read(table.Current);
            if (!set.Records.TryGetValue(record.Id, out AttachmentRecord? present) || present.State == NicState.Releasing)
            {
                // The same NIC may have a new record, with an address from the emergency reserve.
                present = record = set.Wanted.FirstOrDefault(r => r.Instead == record.Id)
                    ?? throw Errors.NotFound($"NIC '{record.Name}' was detached meanwhile");
            }

            if (present.Address is not null)
            {
                return present;
            }

            if (faults.RefusalOf(record.Id) is { } refusal)
            {
                table.Change(record.Id, r => r with { Releasing = true });
                throw new RefusedException(
                    refusal.Code,
                    refusal.Text,
                    [$"network: {record.NetworkName}"],
                    refusal.Code == ErrorCode.ResourceExhausted
                        ? PoolFindings.RemedyFor(record.NetworkName, catalog.Current.Current.View.Pools.GetValueOrDefault(record.Network))
                        : Remedy.ListAddresses(record.NetworkName));
            }

            TimeSpan waited = time.GetElapsedTime(began);
            bool isExpected = quorum.MayAnswerSoon && faults.StorageFaultOf(record.Id) is null;
            if (waited >= (isExpected ? LateAddressTimeout : AddressTimeout))
            {
                throw NoAddress(record, waited);
            }

            read.Within(waited < AddressTimeout ? AddressTimeout - waited : QuorumInterval);
            await read.ChangedAsync(token);
        }
    }

    private RefusedException NoAddress(AttachmentRecord record, TimeSpan waited)
    {
        if (faults.StorageFaultOf(record.Id) is { } fault)
        {
            return Errors.Unavailable(
                $"NIC '{record.Name}' got its address, but node {self.Name} cannot store it: {fault}",
                Remedy.DetachNic(record.Name, record.NetworkName), "the NIC completes by itself as soon as the disk has space");
        }

        int reserve = catalog.Current.Current.View.NetworksByUid.TryGetValue(record.Network, out Network? network) ? network.Spec.EmergencyReserve : 0;
        return quorum.NoQuorum(
            $"NIC '{record.Name}' got no address within {waited.TotalSeconds:0} s{(reserve > 0 ? $", and the emergency reserve of node {self.Name} has none for it" : "")}; it stays PendingAddress and completes by itself",
            "",
            $"kctl detach nic {record.Name} --network {record.NetworkName}");
    }

    private async Task<NicInfo> ReadyAsync(AttachmentRecord record, Network network, CancellationToken token)
    {
        ReconcileStatus state = kernel.Status.Current;
        await TimeLimit.TryAsync(
            async limited =>
            {
                state = await kernel.Status.WhenAsync(
                    s => s.Networks.GetValueOrDefault(network.Name) is { IsPending: false } health && (!health.IsReady || s.Of(record) is not null), limited);
                if (network.Spec.HasDhcpServer && record.Rest is null)
                {
                    // Wait until the DHCP server has the reservation, because the guest may request its address immediately. Containers do not request it.
                    await services.WhenAsync(s => s.HasAnswerFor(network.Name, record.Key), limited);
                }
            },
            network.Spec.Type == NetworkType.Bridge ? LanTimeout : DeviceTimeout,
            time,
            token);
        if (record is { Netns: not null } or { Port: not null } && network.Spec is { Type: not NetworkType.Bridge, IsRouted: false } && state.Of(record) is { Failure: null })
        {
            // The resolver starts with the first guest of the node. The programs of a container may ask for names immediately, and often only once.
            await services.WhenAsync(s => s.HasResolverFor(network.Name), ResolverTimeout, time, token);
        }

        NicInfo info = Describe(record, catalog.Current.Current, state);
        return info.State == nameof(ObjectState.Ready) ? info : throw Errors.Precondition(
            record.Address is null ? $"the device of NIC '{record.Name}' is not ready" : $"NIC '{record.Name}' has {info.Address} but its device is not ready",
            Remedy.ShowNic(record.Name, record.NetworkName),
            info.Reason ?? "the data plane has not processed it yet", $"kctl detach nic {record.Name} --network {record.NetworkName} removes it");
    }

    /// <summary>Records that a guest starts now. It is configured with its present IPv6 addresses, and may no longer use DHCP.</summary>
    public void NoteStart(string name)
    {
        CatalogView view = catalog.Current.Current.View;
        foreach (AttachmentRecord nic in table.Current.Current.Wanted.Where(r => r.Name == name))
        {
            IPAddress? prefix = kernel.Status.Current.Of(nic) is { LacksIpv6: true } ? null : view.NetworksByUid.GetValueOrDefault(nic.Network)?.Prefix6?.BaseAddress;
            Change(
                nic.NetworkName, name,
                now => now with { Prefix6 = prefix, UsesIpv6 = false, Learnt = now.Learnt with { IsLeased = false } });
        }
    }

    private NicInfo Describe(AttachmentRecord record, CatalogSnapshot now, ReconcileStatus state) =>
        Describe(new HostedNic(self.Id, OwnFacts.Of(record, now, state, faults.RefusalOf(record.Id), lease: null)), now) with
        {
            Network = record.NetworkName,
            AllowSpoofing = record.AllowSpoofing,
            Owner = record.Owner,
            TapOwner = OwnerOf(record),
            Dropped = [.. state.Drops.Where(d => d.Device == record.Device).Select(d => new NicDrop(d.Reason.ToString().ToLowerInvariant(), d.Count.Packets, d.Count.Bytes))],
        };

    /// <summary>Describes a NIC as its node reported it.</summary>
    public NicInfo Describe(HostedNic nic, CatalogSnapshot now)
    {
        NicFact fact = nic.Fact;
        bool isOwn = nic.Node == self.Id;
        Network? network = now.View.NetworksByUid.GetValueOrDefault(fact.Network);
        LanConnection? lan = network is { Spec.AllNodes: true } ? now.View.PartOf(network.Uid, nic.Node)?.Connection : null;
        var stated = new NicInfo(
            fact.Name,
            network?.Name ?? fact.Network.ToString(),
            isOwn ? self.Name : now.NameOf(nic.Node),
            DerivedNames.MacText(fact.Mac),
            fact.Address is null || network is null ? fact.Address?.ToString() : $"{fact.Address}/{network.Spec.PrefixLength}",
            network is { Spec.HasGateway: true } ? network.Spec.Gateway.ToString() : "",
            lan?.Mtu ?? MtuOf(nic.Node, network, now),
            fact.Device,
            network is null ? "" : lan?.Bridge ?? (isOwn ? LocalIntents.BridgeOf(network) : DerivedNames.Bridge(network.Name)),
            fact.AttachmentId.ToString(),
            fact.State.ToString(),
            fact.Netns,
            fact.Ifname,
            fact.Reason)
        {
            Ipv6Address = fact is { HasIpv6: true, Address: { } address } && network?.Prefix6 is { } prefix ? $"{Ipv6.AddressOf(prefix, address)}/{Ipv6.PrefixLength}" : null,
            Ipv6Gateway = fact is { HasIpv6: true, Address: not null } && network?.Prefix6 is { } own ? Ipv6.AddressOf(own, network.Spec.Gateway).ToString() : null,
            LearntAddress = fact.Learnt.V4?.ToString(),
            LearntIpv6Address = fact.Learnt.V6?.ToString(),
            LearntByDhcp = fact.Learnt.IsLeased ? true : null,
            Vlans = fact.Vlans,
            InheritedGroups = fact.InheritedGroups.Count == 0 ? null : [.. fact.InheritedGroups],
            Aliases = fact.Aliases is { } aliases ? [.. aliases.Split(' ')] : null,
        };
        return isOwn ? stated : AsHeard(stated, now.Gossip.Members.Find(nic.Node)?.Status);
    }

    /// <summary>Replaces the state by "Unknown" if the node does not answer, because its last report may be stale.</summary>
    internal static NicInfo AsHeard(NicInfo stated, MemberStatus? node) => node is MemberStatus.Alive or MemberStatus.Suspect
        ? stated
        : stated with { State = "Unknown", Reason = $"node {stated.Node} does not answer; kctl describe node {stated.Node} says whether its host does" };

    private static int MtuOf(NodeId node, Network? network, CatalogSnapshot now) =>
        !now.View.Nodes.TryGetValue(node, out NodeFact? host) ? 0
        : network is { IsOverlay: false } ? host.UnderlayMtu
        : KernelFacts.GuestMtu(
            PathMtu.Limit(host.UnderlayMtu, now.View), host.Vtep,
            isEncrypted: network is not null && IntentBuilder.IsEncrypted(network), host.IsInMesh);

    private RefusedException NotHere(string name, string network)
    {
        CatalogSnapshot now = catalog.Current.Current;
        HostedNic? elsewhere = now.View.Nics.FirstOrDefault(n =>
            n.Node != self.Id && n.Fact.Name == name && now.View.NetworksByUid.TryGetValue(n.Fact.Network, out Network? of) && of.Name == network);
        return elsewhere is null
            ? Errors.NotFound($"NIC '{name}' does not exist on network '{network}'", Remedy.ListNics)
            : Errors.Precondition(
                $"NIC '{name}' of network '{network}' is on node {now.NameOf(elsewhere.Node)}, not on {self.Name}",
                Remedy.ShowNic(name, network),
                "the command has to be run there");
    }
}
