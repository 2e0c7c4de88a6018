using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Attaches and detaches the NICs of VMs. They are ordinary attachments, named after the VM (<see cref="VmNic.NameIn"/>). MAC address and device name are
/// therefore the same as with <c>kctl attach nic</c>.
/// </summary>
internal sealed class VmNics(LocalNode self, ICatalog catalog, INics nics, IQuorum quorum)
{
    /// <summary>Attaches all NICs and waits until their devices exist. Idempotent.</summary>
    /// <exception cref="RefusedException">A NIC cannot be attached. NICs that were attached before it remain.</exception>
    public async Task AttachAsync(VmRecord vm, CancellationToken token)
    {
        foreach (VmNic nic in vm.Nics)
        {
            try
            {
                await AttachAsync(vm, nic, token);
            }
            catch (RefusedException e) when (e.Problem.Code == ErrorCode.Unavailable && !quorum.Current.HasQuorum)
            {
                // A NIC on its own would stay and get its address later. This one is removed with the VM.
                throw NoAddress(vm.Name, nic.Network, "created");
            }
        }
    }

    /// <summary>Attaches one NIC and waits until its device exists. Idempotent.</summary>
    /// <exception cref="RefusedException">The NIC cannot be attached.</exception>
    public async Task AttachAsync(VmRecord vm, VmNic nic, CancellationToken token)
    {
        var request = new AttachNicRequest
        {
            Name = nic.NameIn(vm.Name),
            Network = nic.Network,
            Mac = nic.Mac is null ? null : DerivedNames.MacText(nic.Mac),
            Ip = nic.Address?.ToString(),
            AllowSpoofing = nic.AllowSpoofing,
            Vlans = nic.Vlans.Text,
        };
        NicInfo made = await nics.AttachAsync(request, InheritedGroupsOf(vm), token);
        await nics.SetQueuesAsync(made.Device, NicQueues.For(vm), token);
    }

    /// <summary>Gives the attached NICs the permission to spoof, the VLANs and the inherited groups of the record. Idempotent.</summary>
    public void ApplyPermissions(VmRecord vm)
    {
        foreach (VmNic nic in vm.Nics)
        {
            nics.SetInheritedGroups(nic.Network, nic.NameIn(vm.Name), InheritedGroupsOf(vm));
            nics.SetSpoofing(nic.Network, nic.NameIn(vm.Name), nic.AllowSpoofing);
            nics.SetVlans(nic.Network, nic.NameIn(vm.Name), nic.Vlans);
        }
    }

    /// <summary>Prepares the devices for the hypervisor that starts next. No hypervisor of the VM may run on this node.</summary>
    /// <param name="queues">Receives a MAC address, and returns the number of queues of its NIC.</param>
    public Task SetQueuesAsync(VmRecord vm, Func<string, int> queues, CancellationToken token) =>
        Task.WhenAll(Of(vm).OfType<NicInfo>().Select(n => nics.SetQueuesAsync(n.Device, queues(n.Mac), token)));

    /// <summary>The error for a VM that needs an address while no quorum can assign one.</summary>
    /// <param name="verb">What was not done, such as <c>created</c>.</param>
    public RefusedException NoAddress(string vm, string network, string verb) =>
        quorum.NoQuorum($"VM '{vm}' was not {verb}, because it needs an address on network '{network}'", "");

    /// <inheritdoc cref="NicService.OpenedAsync"/>
    public Task OpenedAsync(VmRecord vm, TimeSpan limit, CancellationToken token) =>
        Task.WhenAll(NamesOf(vm).Select(name => nics.OpenedAsync(name, limit, token)));

    public async Task DetachAsync(VmRecord vm, CancellationToken token)
    {
        foreach (NicInfo nic in Of(vm).OfType<NicInfo>())
        {
            await nics.DetachAsync(nic.Network, nic.Name, keep: false, token);
        }
    }

    /// <summary>Detaches one NIC and releases its address. Idempotent.</summary>
    public async Task DetachAsync(VmRecord vm, VmNic nic, CancellationToken token)
    {
        if (Of(vm, nic) is { } present)
        {
            await nics.DetachAsync(nic.Network, present.Name, keep: false, token);
        }
    }

    /// <inheritdoc cref="NicService.NoteStart"/>
    public void NoteStart(VmRecord vm) => Array.ForEach([.. NamesOf(vm)], nics.NoteStart);

    /// <summary>Returns the NICs in the order of the record, with null for each NIC that is not attached.</summary>
    public ImmutableArray<NicInfo?> Of(VmRecord vm)
    {
        ImmutableArray<NicInfo> present = [.. NamesOf(vm).SelectMany(name => nics.Own(name))];
        return [.. vm.Nics.Select(n => present.FirstOrDefault(p => p.Network == n.Network && p.Name == n.NameIn(vm.Name)))];
    }

    /// <summary>Returns null if the NIC is not attached.</summary>
    public NicInfo? Of(VmRecord vm, VmNic nic) => nics.Own(nic.NameIn(vm.Name)).FirstOrDefault(n => n.Network == nic.Network);

    /// <inheritdoc cref="VmDetail.InstanceId"/>
    public string? InstanceOf(VmRecord vm) => vm.InstanceId ?? Of(vm).FirstOrDefault()?.AttachmentId;

    /// <summary>Whether a NIC of the VM has another address than its record asks for.</summary>
    public bool HasNextAddress(VmRecord vm) => vm.Nics.Any(nic =>
        nic.Address is not null && Of(vm, nic)?.Address is string present
        && nic.NextAddress(IPAddress.Parse(present.Split('/')[0])) is not null);

    /// <summary>Returns what the hypervisor needs for the NICs that are attached.</summary>
    public IEnumerable<VmLaunchNic> LaunchOf(VmRecord vm) =>
        vm.Nics.Zip(Of(vm)).Where(n => n.Second is not null).Select(n => LaunchOf(vm, n.First, n.Second!));

    public VmLaunchNic LaunchOf(VmRecord vm, VmNic nic, NicInfo info) => new(info.Device, PhysicalAddress.Parse(info.Mac), info.Mtu)
    {
        Port = nic.Port,
        IsImported = vm.Hardware is not null,
        Model = nic.Model,
        PciAddress = nic.PciAddress,
        IsLinkDown = nic.IsLinkDown,
        Id = HotPlug.NicPrefix + nic.Key,
        Queues = nics.QueuesOf(info.Device),
    };

    /// <summary>Returns the attachment ids of all attached NICs.</summary>
    public ImmutableArray<AttachmentId> AttachmentsOf(VmRecord vm) =>
        [.. Of(vm).OfType<NicInfo>().Select(n => new AttachmentId(UInt128.Parse(n.AttachmentId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)))];

    /// <summary>Whether cloud-init configures a static address. This is the case on overlays.</summary>
    public bool IsStatic(NicInfo nic) => NetworkOf(nic) is { Spec.Type: NetworkType.Vxlan };

    /// <summary>Whether machines outside of the cluster can be on the network of the NIC.</summary>
    public bool IsInLan(NicInfo nic) => NetworkOf(nic) is { Spec: { Type: NetworkType.Bridge, IsTranslated: false } };

    /// <summary>Whether the user has chosen an address in a LAN. Its DHCP server does not know this address, so cloud-init configures it.</summary>
    public bool IsFixedInLan(NicInfo nic) => nic.Address is not null && NetworkOf(nic) is { Spec: { Type: NetworkType.Bridge, HasGateway: true } };

    /// <inheritdoc cref="VmNicInfo.Assignment"/>
    public string AssignmentOf(NicInfo nic) => IsStatic(nic) ? "static" : IsFixedInLan(nic) ? "fixed" : "dhcp";

    /// <summary>Returns the DNS domain of the guests, or null if Kcore does not provide the DNS server.</summary>
    public string? DomainOf(NicInfo nic) => NetworkOf(nic) is { Spec.Type: not NetworkType.Bridge } network ? DerivedNames.Domain(network.Name) : null;

    private static ValueList<string> InheritedGroupsOf(VmRecord vm) => new(GroupList.Read(vm.Spec.InheritedGroups));

    private static IEnumerable<string> NamesOf(VmRecord vm) => vm.Nics.Select(n => n.NameIn(vm.Name)).Distinct(StringComparer.Ordinal);

    private Network? NetworkOf(NicInfo nic) =>
        catalog.Current.Current.View.AllNetworks.FirstOrDefault(n => n.Name == nic.Network && (n.Home is null || n.Home == self.Id));
}
