using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Ledger;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms;

/// <summary>Refuses requests that cannot succeed on this node, and changes to NICs that belong to a VM.</summary>
internal sealed class VmAdmission(LocalNode self, NodeIdentity identity, ICatalog catalog, IQuorum quorum, VmNics nics, VmTable table)
{
    /// <summary>Checks everything that can be known in advance, so that a refused request creates nothing.</summary>
    /// <exception cref="RefusedException">The request cannot succeed. The error has the cause and a remedy.</exception>
    public void Check(VmRequest request)
    {
        CatalogSnapshot now = catalog.Current.Current;
        if (identity.Duty != Duty.Serving)
        {
            throw new RefusedException(ErrorCode.FailedPrecondition, $"node {self.Name} is drained and takes no new VMs", ["--target-node can name another node"], $"kctl node drain {self.Name} --undo");
        }

        GuestName.CheckHostName(request.Name);
        if (table.Current.Current.Find(request.Name) is not null)
        {
            throw Exists(request.Name, self.Name);
        }

        if (now.View.Vms.FirstOrDefault(v => v.Fact.Name == request.Name && v.Node != self.Id) is { } elsewhere)
        {
            throw Exists(request.Name, now.NameOf(elsewhere.Node));
        }

        if (now.View.Vms.FirstOrDefault(v => GuestName.IsSimilar(v.Fact.Name, request.Name)) is { } similar)
        {
            throw GuestName.Taken(request.Name, similar.Fact.Name, $"on node {now.NameOf(similar.Node)}", $"kctl describe vm {similar.Fact.Name}");
        }

        foreach (VmNic nic in request.Nics)
        {
            CheckNic(request.Name, nic.Network, "created");
        }

        CheckSpoofing(request.Name, request.Nics, []);
    }

    /// <summary>Refuses a new permission to spoof while the cluster has an older node, which would drop it from the record of the VM.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckSpoofing(string vm, IEnumerable<VmNic> wanted, IEnumerable<VmNic> present)
    {
        if (wanted.Any(nic => nic.AllowSpoofing && !present.Any(n => n.AllowSpoofing && n.Network == nic.Network))
            && OlderNodes.Below(VmNic.SpoofingLevel, catalog.Current.Current) is { } older)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"VM '{vm}' cannot use other addresses, because node {older.Name} runs version {older.Version}, which does not know this for VMs",
                [$"it is possible after an upgrade of kcored on {older.Name}"],
                "kctl get nodes -o wide");
        }
    }

    /// <summary>Refuses what an older node of the cluster would drop from the record of the VM when the VM moves there.</summary>
    /// <param name="present">Null for a new VM.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckVersions(VmRecord wanted, VmRecord? present)
    {
        string? added = wanted.Description is not null && wanted.Description != present?.Description ? "a description"
            : wanted.Labels is not null && wanted.Labels != present?.Labels ? "labels"
            : wanted.SshKeysRevision > (present?.SshKeysRevision ?? 0) ? "other SSH keys"
            : wanted.PasswordHash != present?.PasswordHash ? "a password"
            : null;
        if (added is not null && OlderNodes.Below(VmRecord.LabelsLevel, catalog.Current.Current) is { } older)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"VM '{wanted.Name}' cannot get {added}, because node {older.Name} runs version {older.Version}, which does not know this for VMs",
                [$"it is possible after an upgrade of kcored on {older.Name}"],
                "kctl get nodes -o wide");
        }
    }

    /// <summary>Checks a network for an existing VM.</summary>
    /// <exception cref="RefusedException">The VM cannot have a NIC on this network.</exception>
    public void CheckNic(VmRecord vm, string network)
    {
        CheckNic(vm.Name, network, "changed");
        if (vm.Protection is not { } protection)
        {
            return;
        }

        CatalogSnapshot now = catalog.Current.Current;
        CopyPlacement.Check(vm.Name, [network], self.Id, now);
        if (now.View.Find(network, self.Id).Home is not null && protection.Peer is { } peer && now.View.LocalNetworks.All(n => n.Name != network || n.Home != peer))
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"VM '{vm.Name}' is protected, and node {now.NameOf(peer)} with its copy has no network '{network}'",
                ["kctl set vm --copy-on chooses another node"],
                $"kctl describe network {network}");
        }
    }

    /// <param name="verb">As for <see cref="VmNics.NoAddress"/>.</param>
    private void CheckNic(string vm, string networkName, string verb)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Network network = now.View.Find(networkName, self.Id);
        if (now.View.NicsOf(network.Uid).FirstOrDefault(n => n.Fact.Name == vm) is { } taken)
        {
            throw new RefusedException(
                ErrorCode.AlreadyExists,
                $"network '{network.Name}' has a NIC '{vm}' already, on node {now.NameOf(taken.Node)}",
                ["another name for the VM is possible"],
                $"kctl detach nic {vm} --network {network.Name}");
        }

        if (network.Home is null && network.Spec.EmergencyReserve == 0 && !quorum.Current.HasQuorum)
        {
            throw nics.NoAddress(vm, network.Name, verb);
        }
    }

    /// <summary>Refuses to change a NIC that belongs to a VM, because such NICs are changed through the VM.</summary>
    /// <exception cref="RefusedException">FailedPrecondition. The error names the command to use.</exception>
    public void CheckFree(string network, string nic, string verb)
    {
        CatalogSnapshot now = catalog.Current.Current;
        bool IsOfVm(HostedVm vm) => vm.Fact.Name == nic && now.View.Nics.Any(
            n => n.Node == vm.Node && vm.Fact.Attachments.Contains(n.Fact.AttachmentId) && now.View.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == network);
        VmRecord? own = table.Current.Current.Find(nic);
        if (own is not null ? own.Phase != VmPhase.Deleting && own.Nics.Any(n => n.Network == network) : now.View.Vms.Any(IsOfVm))
        {
            string? other = now.OtherNode(own is not null ? self.Id : now.View.Vms.First(IsOfVm).Node);
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"NIC '{nic}' on network '{network}' belongs to VM '{nic}'",
                next: verb == "detach" ? $"kctl detach nic --vm {nic} --network {network}" : other is not null ? $"kctl move vm {nic} --to {other}" : $"kctl describe vm {nic}");
        }
    }

    public static RefusedException Exists(string name, string node) => new(
        ErrorCode.AlreadyExists, $"VM '{name}' exists on node {node}", ["another name is possible"], $"kctl describe vm {name}");
}
