using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>A VM as its node describes it. Pure.</summary>
internal sealed class ObservedVm(VmDetail detail)
{
    public VmSummary Summary => detail.Summary;

    /// <summary>The identity of the VM. Null until a new VM has its first NIC.</summary>
    public string? Id => detail.InstanceId;

    public bool AwaitsAddress => detail is { Summary: { Address: null, State: "Starting" or "Running" }, Nics: [{ Link: null }, ..] };

    /// <summary>Whether the guest may write to a disk that outlives the VM.</summary>
    public bool WritesLastingData => Summary.State is "Starting" or "Running" or "Paused" or "Stopping"
        && (detail.Disks.Length > 1 || detail.Devices is { IsEmpty: false });

    public bool HasPorts => detail.Published is { IsEmpty: false };

    /// <exception cref="ProblemException">The node does not report the settings.</exception>
    public CreateVmRequest Spec => detail.Spec ?? throw new ProblemException(new Problem(
        ErrorCode.FailedPrecondition,
        $"node {Summary.Node} does not report the settings of VM '{Summary.Name}'",
        ["the node cannot read its record of the VM"],
        Remedy.ShowVm(Summary.Name)));

    /// <summary>Returns the name by which port rules know a NIC, also one that the VM does not have yet.</summary>
    /// <param name="position">Among the NICs of the VM on this network.</param>
    public string NicName(string? network, int position) =>
        NicOn(network, position) is { } nic ? nic.Name ?? Summary.Name : GuestPattern.NicName(Summary.Name, position);

    /// <param name="networks">They have the forwarded ports.</param>
    public Value ToState(NetworkSpecs networks)
    {
        CreateVmRequest spec = Spec with
        {
            Labels = Spec.Labels?.Remove(CreationMark.Label),
            PasswordHash = Spec.PasswordHash is VmRequests.NoPassword ? null : Spec.PasswordHash,
            Disks = Spec.Disks is [{ Image: not null } boot, .. var data] && detail.Disks is [{ Sha256: not "" and var digest }, ..]
                ? data.Insert(0, boot with { Sha256 = boot.Sha256 ?? digest })
                : Spec.Disks,
        };
        Value state = JsonValues.FromContract(VmSchema.Vm, spec, ApiJson.Default.CreateVmRequest);

        // The plan has promised the new address, which a running guest gets at its next start.
        string? address = detail.Nics.FirstOrDefault()?.NextAddress ?? Summary.Address;
        return state
            .With("id", Id).With("node", Summary.Node).With("address", address).With("ipv6_address", Summary.Ipv6Address)
            .With("nics", Value.ListOf(VmPorts.Positions(state).Select(nic => Completed(nic.Nic, nic.Position, networks))));
    }

    /// <summary>Adds the addresses that Kcore has chosen, and the forwarded ports.</summary>
    private Value Completed(Value nic, int position, NetworkSpecs networks)
    {
        string? network = nic["network"].AsText;
        VmNicInfo? attached = NicOn(network, position);
        IEnumerable<Value> ports =
            from rule in networks.Find(network, Summary.Node)?.Publish ?? []
            where PortRule.TargetOf(rule) == NicName(network, position)
            select (Value)PortRule.ForNic(rule);
        return nic
            .With("ip", nic["ip"].AsText ?? attached?.Address?.Split('/')[0])
            .With("mac_address", attached is { Mac: not "" } ? attached.Mac : nic["mac_address"].AsText)
            .With("publish", Value.ListOf(ports));
    }

    private VmNicInfo? NicOn(string? network, int position) =>
        detail.Nics.Where(nic => nic.Network == network && nic.State != "Detaching").ElementAtOrDefault(position);
}
