using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;

namespace Kcore.Transfers.Clones;

/// <summary>The VM whose disks a clone gets.</summary>
/// <param name="WithoutDhcp">The LANs in which its guest uses an address for which it has not asked a DHCP server.</param>
internal sealed record CloneOriginal(CreateVmRequest Spec, ImmutableArray<string> WithoutDhcp)
{
    public string Name => Spec.Name;

    public static ImmutableArray<string> WithoutDhcpIn(VmDetail vm) =>
        [.. vm.Nics.Where(nic => nic is { LearntAddress: not null, LearntByDhcp: not true }).Select(nic => nic.Network)];
}

/// <summary>Disconnects the NICs on which a clone could use a static address of its original.</summary>
internal static class CloneLinks
{
    /// <summary>Whether the guest may keep an address of the original on a NIC, and the network would let it use this address.</summary>
    /// <param name="isLan">The NIC is on a bridge network. The other types bind a NIC to its own address, unless it may spoof.</param>
    public static bool MayCollide(CloneOriginal original, VmNicRequest nic, bool isLan)
    {
        // Installers and imports have no cloud-init, and cloud-init sets neither the further addresses of a router nor those in VLANs.
        // With --ip, the user may have repeated the address in the guest. An --ip for the clone shows that the user relies on cloud-init.
        // A disconnected original may itself be a clone or an import that nobody has checked yet.
        bool MayBeStatic(VmNicRequest old) => original.Spec is not { Os: null, Hardware: null }
            || old is { AllowSpoofing: true } or { Vlans: not (null or "none") } or { Link: "down" }
            || (isLan && old.Ip is not null && nic.Ip is null)
            || original.WithoutDhcp.Any(network => network == old.Network);
        return (isLan || nic.AllowSpoofing == true)
            && (original.Spec.Nics ?? []).Any(old => old.Network == nic.Network && MayBeStatic(old));
    }

    /// <summary>Returns the request for a new clone, and the warnings for its receipt. A link that the request chooses stays.</summary>
    /// <param name="check">Asks the node whether it would create a VM.</param>
    public static (CreateVmRequest Request, string[] Warnings) ForNew(
        CloneOriginal original, CreateVmRequest clone, IReadOnlySet<string> lans, Action<CreateVmRequest> check)
    {
        ImmutableArray<VmNicRequest> nics = clone.Nics ?? [];
        int[] cut = Colliding(original, clone, lans);
        if (cut.Length == 0)
        {
            return (clone, []);
        }

        CreateVmRequest unplugged = clone with { Nics = [.. nics.Select((nic, i) => cut.Contains(i) ? nic with { Link = "down" } : nic)] };
        return Refusal(() => check(unplugged.WithoutStorages())) is { } refusal
            ? (clone with { DesiredState = "stopped" }, [StaysOff(original.Name, clone.Name, refusal)])
            : (unplugged, [.. cut.Select(i => Disconnected(original.Name, clone.Name, nics[i].Network, SelectorOf(nics, i)))]);
    }

    /// <summary>Disconnects an existing VM before it gets the disks of another one.</summary>
    /// <returns>False if the VM must stay off instead.</returns>
    public static bool TryDisconnect(TransferContext context, CloneOriginal original, string name)
    {
        CreateVmRequest spec = CloneJob.SpecOf(context.Client, name);
        HashSet<string?> networks = [.. Colliding(original, spec, LansOf(context.Client)).Select(i => spec.Nics!.Value[i].Network)];
        foreach (VmNicInfo nic in context.Client.GetVm(name).Value.Nics.Where(n => n.Link is null && networks.Contains(n.Network)))
        {
            if (Refusal(() => context.Client.SetVm(name, new SetVmRequest { Link = "down", Network = nic.Mac })) is { } refusal)
            {
                context.Report.Warn(StaysOff(original.Name, name, refusal));
                return false;
            }

            context.Report.Warn(Disconnected(original.Name, name, nic.Network, nic.Mac));
        }

        return true;
    }

    /// <summary>Returns the names that a bridge network has on any node.</summary>
    public static HashSet<string> LansOf(KcoreClient client) =>
        [.. client.ListNetworks(specs: true).Value.Where(network => network.Type == "bridge").Select(network => network.Name)];

    private static int[] Colliding(CloneOriginal original, CreateVmRequest clone, IReadOnlySet<string> lans) =>
    [
        .. from nic in (clone.Nics ?? []).Index()
           where nic.Item is { Link: null, Network: { } network } && MayCollide(original, nic.Item, lans.Contains(network))
           select nic.Index,
    ];

    private static string? SelectorOf(ImmutableArray<VmNicRequest> nics, int index)
    {
        string? network = nics[index].Network;
        return nics.Count(n => n.Network == network) == 1 ? network : $"{network}.{nics.Take(index + 1).Count(n => n.Network == network)}";
    }

    /// <summary>Cloud Hypervisor has no links that are down.</summary>
    public static Problem? Refusal(Action disconnect)
    {
        try
        {
            disconnect();
            return null;
        }
        catch (ProblemException failure) when (failure.Problem.Code is ErrorCode.FailedPrecondition or ErrorCode.InvalidArgument)
        {
            return failure.Problem;
        }
    }

    private static string Disconnected(string original, string clone, string? network, string? selector) =>
        $"VM '{clone}' is disconnected from network '{network}', because its guest may have a static address of VM '{original}'; "
        + $"check this at its console, then connect it: kctl set vm {clone} --link up --network {selector}";

    private static string StaysOff(string original, string clone, Problem refusal) =>
        $"VM '{clone}' stays off, because its guest may have a static address of VM '{original}', and it cannot start disconnected "
        + $"({refusal.Message}); if it has none, or '{original}' is off: kctl start vm {clone}";
}
