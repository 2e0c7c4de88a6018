using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>Finds VMs on whichever node they are. It tells a deleted VM from one that cannot be reached.</summary>
internal sealed class VmFinder(Cluster cluster)
{
    /// <summary>
    /// Returns the present name of the VM with an identity. After a failover, the list also has the VM on its dead node until this node is back or removed.
    /// </summary>
    /// <returns>Null if no VM in the list has the identity.</returns>
    /// <exception cref="ProblemException">The VM is only on nodes that do not answer.</exception>
    public static string? NameOf(string id, ImmutableArray<VmSummary> list) => list.Where(vm => vm.InstanceId == id).MinBy(vm => vm.State == "Unknown") switch
    {
        null => null,
        { State: "Unknown" } lost => throw new ProblemException(new Problem(
            ErrorCode.Unavailable,
            $"VM '{lost.Name}' is on node {lost.Node}, which does not answer",
            [.. lost.Reason is null ? [] : (string[])[lost.Reason], "the VM is not deleted, so it stays in the state"],
            Remedy.ShowStatus)),
        var found => found.Name,
    };

    /// <param name="lastName">
    /// Is asked for if the list lacks the identity. The list hides the VMs that a token may not see, whereas this request is refused with the reason.
    /// </param>
    /// <returns>Null if the VM was deleted. Another VM may have its name now.</returns>
    public ObservedVm? ById(string id, string lastName)
    {
        // At the end of a migration or a rename, the serving node can briefly forward a request to a node that does not have the name any more.
        (string? listed, ObservedVm? vm) = cluster.Poll(Look, found => found.Listed is null || found.Vm?.Id == id);
        return vm?.Id == id ? vm : listed is null ? null : throw Missing(listed);

        (string? Listed, ObservedVm? Vm) Look()
        {
            string? name = NameOf(id, cluster.Client.ListVms().Value);
            return (name, ByName(name ?? lastName));
        }
    }

    public ObservedVm? ByName(string name)
    {
        try
        {
            return new ObservedVm(cluster.Forwarded(client => client.GetVm(name)));
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return null;
        }
    }

    /// <summary>Waits until the serving node knows a VM that was just changed, and until the VM has its disk.</summary>
    public ObservedVm Settled(string name)
    {
        ObservedVm? vm = cluster.Poll(() => ByName(name), found => found is not null);

        // A download has no time limit. The daemon removes the VM if it fails.
        while (vm?.Summary.State is "Pulling" or "Creating")
        {
            cluster.Pause();
            vm = ByName(name);
        }

        return vm ?? throw Missing(name);
    }

    /// <summary>Waits up to a minute until a guest in a LAN has shown its address, because other resources may refer to it.</summary>
    public ObservedVm Addressed(ObservedVm vm) =>
        vm.AwaitsAddress ? cluster.Poll(() => Settled(vm.Summary.Name), found => !found.AwaitsAddress) : vm;

    /// <summary>Waits until the serving node has dropped a deleted VM and its NICs. Until then, it refuses the name and keeps the networks.</summary>
    public void AwaitRemoval(VmSummary vm) => cluster.Poll(
        () => cluster.Client.ListVms().Value.Any(other => other.Id == vm.Id && other.Node == vm.Node)
            || cluster.Client.ListNics().Value.Any(nic =>
                nic.Node == vm.Node && GuestPattern.IsNicOf(nic.Name, vm.Name) && vm.Networks?.Contains(nic.Network) == true),
        isListed => !isListed);

    private static ProblemException Missing(string name) =>
        new(new Problem(ErrorCode.Unavailable, $"the cluster does not describe VM '{name}'", [], Remedy.ListVms));
}
