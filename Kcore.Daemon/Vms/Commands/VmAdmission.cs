using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Refuses requests that cannot succeed on this node, and changes to NICs that belong to a VM.</summary>
internal sealed class VmAdmission(
    LocalNode self, NodeIdentity identity, ICatalog catalog, IConfirmedCatalog log, IQuorum quorum, VmNics nics, VmTable table,
    TimeProvider time)
{
    /// <summary>Enough for several elections, because the votes can be split.</summary>
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(8);

    /// <summary>Waits while the voters elect a leader. The checks of NICs would take this for a lost quorum, so call it first.</summary>
    public Task AwaitElectionAsync(CancellationToken token) =>
        quorum.Current is { HasQuorum: false, IsMajoritySeen: true, Since: { } since }
        && ElectionTimeout - (time.GetUtcNow() - since).Duration() is { Ticks: > 0 } left
            ? log.ReadAsync(left, token)
            : Task.CompletedTask;

    /// <summary>Reads the log if another node seems to have a name, because that VM may just have been given up (<see cref="VmAbandonment"/>).</summary>
    public Task RefreshAsync(string name, CancellationToken token) =>
        catalog.Current.Current.View.Vms.Any(v => v.Node != self.Id && v.Fact.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            ? log.ReadAsync(ConfirmedCatalog.Timeout, token)
            : Task.CompletedTask;

    /// <summary>Checks everything that can be known in advance, so that a refused request creates nothing.</summary>
    /// <exception cref="RefusedException">The request cannot succeed. The error has the cause and a remedy.</exception>
    public void Check(VmRequest request)
    {
        if (identity.Duty != Duty.Serving)
        {
            throw Errors.Precondition(
                $"node {self.Name} is in maintenance mode and takes no new VMs",
                Remedy.EndMaintenance(self.Name), "--target-node can name another node");
        }

        CheckName(request.Name);
        foreach (VmNic nic in request.Nics)
        {
            CheckNic(request.Name, nic, "created");
        }

        CheckVlans(request.Name, request.Nics, []);
    }

    /// <summary>Refuses VLANs that a NIC cannot have.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckVlans(string vm, IEnumerable<VmNic> wanted, IEnumerable<VmNic> present) =>
        VmTrunks.Check(vm, wanted, present, self.Id, catalog.Current.Current);

    /// <summary>Refuses models with which the VM could not start, and settings that an older node would drop from its record.</summary>
    /// <param name="present">Null for a new VM.</param>
    /// <exception cref="RefusedException">InvalidArgument or FailedPrecondition.</exception>
    public void CheckSettings(VmRecord wanted, VmRecord? present)
    {
        ChosenModels.Check(wanted, RuntimeInformation.OSArchitecture);
        foreach (Feature feature in VmSetting.FeaturesFor(wanted.Spec, present?.Spec))
        {
            catalog.Current.Current.Require(feature, $"VM '{wanted.Name}' was not {(present is null ? "created" : "changed")}");
        }
    }

    /// <summary>Refuses a new start order with a cycle.</summary>
    /// <param name="present">Null if no VM has this name yet.</param>
    public void CheckOrder(VmRecord wanted, VmRecord? present)
    {
        if (wanted.Spec.After?.Vm is { } after && after != present?.Spec.After?.Vm)
        {
            StartOrders.CheckAcyclic(wanted.Name, after, name => table.Current.Current.Find(name) is { IsHere: true } own
                ? own.Spec.After?.Vm
                : catalog.Current.Current.View.Vms.FirstOrDefault(v => v.Fact.Name == name && v.Node != self.Id)?.Fact.After);
        }
    }

    /// <exception cref="RefusedException">The VM or one of its NICs cannot get the name.</exception>
    public void CheckRename(VmRecord vm, string name)
    {
        CatalogSnapshot now = catalog.Current.Current;
        CheckName(name, vm.Id);
        CheckOrder(vm with { Name = name }, present: null);
        if (!quorum.Current.HasQuorum && vm.Nics.Any(nic => now.View.Find(nic.Network, self.Id).IsOverlay))
        {
            throw quorum.NoQuorum($"VM '{vm.Name}' was not renamed, because the Raft log has the name of its address", "");
        }

        foreach (VmNic nic in vm.Nics)
        {
            CheckNic(name, nic, "renamed");
        }
    }

    public static void CheckProtected(VmRecord vm)
    {
        if (vm is { Protection: not null, Hypervisor: HypervisorKind.CloudHypervisor })
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot be protected, because it runs with Cloud Hypervisor",
                Remedy.ShowVm(vm.Name), "a VM that was created with --hypervisor qemu can be protected");
        }
    }

    /// <summary>Checks a network for an existing VM.</summary>
    /// <exception cref="RefusedException">The VM cannot have a NIC on this network.</exception>
    public void CheckNic(VmRecord vm, VmNic nic)
    {
        string network = nic.Network;
        CheckNic(vm.Name, nic, "changed");
        ChosenModels.Check(vm with { Nics = vm.Nics.Add(nic) }, RuntimeInformation.OSArchitecture);
        if (vm.Protection is not { } protection)
        {
            return;
        }

        CatalogSnapshot now = catalog.Current.Current;
        ReplicaPlacement.Check(vm.Name, [network], self.Id, now);
        if (now.View.Find(network, self.Id).Home is not null && protection.Peer is { } peer && now.View.LocalNetworks.All(n => n.Name != network || n.Home != peer))
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' is protected, and node {now.NameOf(peer)} with its replica has no network '{network}'",
                Remedy.ShowNetwork(network), "kctl set vm --replica-on chooses another node");
        }
    }

    /// <param name="renamed">The VM that gets the name. Its present name may be similar.</param>
    private void CheckName(string name, UInt128? renamed = null)
    {
        CatalogSnapshot now = catalog.Current.Current;
        GuestName.CheckHostName(name);
        if (table.Current.Current.Find(name) is not null)
        {
            throw Exists(name, self.Name);
        }

        if (now.View.Vms.FirstOrDefault(v => v.Fact.Name == name && v.Node != self.Id) is { } elsewhere)
        {
            throw Exists(name, now.NameOf(elsewhere.Node));
        }

        if (now.View.Vms.FirstOrDefault(v => v.Fact.Id != renamed && GuestName.IsSimilar(v.Fact.Name, name)) is { } similar)
        {
            throw GuestName.Taken(name, similar.Fact.Name, $"on node {now.NameOf(similar.Node)}", Remedy.ShowVm(similar.Fact.Name));
        }
    }

    /// <param name="verb">As for <see cref="VmNics.NoAddress"/>.</param>
    private void CheckNic(string vm, VmNic nic, string verb)
    {
        string name = nic.NameIn(vm);
        if (name.Length > ObjectName.MaxLength)
        {
            throw Errors.Invalid(
                $"the name of VM '{vm}' is too long for several NICs on one network",
                $"it can have {ObjectName.MaxLength - (name.Length - vm.Length)} characters");
        }

        CatalogSnapshot now = catalog.Current.Current;
        Network network = now.View.Find(nic.Network, self.Id);
        if (now.View.NicsOf(network.Uid).FirstOrDefault(n => n.Fact.Name == name) is { } taken)
        {
            throw Errors.Exists(
                $"network '{network.Name}' has a NIC '{name}' already, on node {now.NameOf(taken.Node)}",
                Remedy.DetachNic(name, network.Name), "another name for the VM is possible").AboutVm(name);
        }

        if (network.IsOverlay && network.Spec.EmergencyReserve == 0 && !quorum.Current.HasQuorum)
        {
            throw nics.NoAddress(vm, network.Name, verb);
        }
    }

    /// <summary>Refuses to change a NIC that belongs to a VM, because such NICs are changed through the VM.</summary>
    /// <param name="vlans">The requested VLANs. Null for the verbs <c>detach</c> and <c>move</c>.</param>
    /// <exception cref="RefusedException">FailedPrecondition. The error names the command to use.</exception>
    public void CheckFree(string network, string nic, string verb, VlanList? vlans = null)
    {
        CatalogSnapshot now = catalog.Current.Current;
        bool IsOfVm(HostedVm vm) => GuestPattern.IsNicOf(nic, vm.Fact.Name) && now.View.Nics.Any(n => n.Node == vm.Node && n.Fact.Name == nic
            && vm.Fact.Attachments.Contains(n.Fact.AttachmentId) && now.View.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == network);
        VmRecord? own = table.Current.Current.Find(nic) ?? table.Current.Current.Find(GuestPattern.OwnerOf(nic).ToString());
        VmNic? recorded = own?.Nics.FirstOrDefault(n => n.Network == network && n.NameIn(own.Name) == nic);
        if (own is not null ? own.Phase != VmPhase.Deleting && recorded is not null : now.View.Vms.Any(IsOfVm))
        {
            string owner = own?.Name ?? now.View.Vms.First(IsOfVm).Fact.Name;
            string label = own is not null ? NicChoice.LabelOf(own, recorded!) : nic == owner ? network : $"{network}.{nic[^1]}";
            string? other = own is not null
                ? now.OtherNode(self.Id, VmPlacement.PreferredFor(own, now))
                : now.OtherNode(now.View.Vms.First(IsOfVm).Node);
            throw Errors.Precondition(
                $"NIC '{nic}' on network '{network}' belongs to VM '{owner}'",
                vlans is not null ? Remedy.Run($"kctl set vm {owner} --vlans {vlans} --network {label}")
                    : verb == "detach" ? Remedy.Run($"kctl detach nic --vm {owner} --network {label}")
                    : verb == "move" && other is not null ? Remedy.Migrate(owner, other) : Remedy.ShowVm(owner));
        }
    }

    public static RefusedException Exists(string name, string node) =>
        Errors.Exists($"VM '{name}' exists on node {node}", Remedy.ShowVm(name), "another name is possible").AboutVm(name);
}
