using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;

namespace Kcore.Transfers.Restores;

/// <summary>
/// Gives a restored VM its inherited groups. The cluster refuses them while it has an older node, even a dead one. A restore must work
/// nevertheless, so the VM is disconnected instead.
/// </summary>
internal sealed class GroupLimits(TransferContext context, ImmutableArray<string> groups)
{
    /// <summary>Returns the request for a new VM, and the warnings for its receipt.</summary>
    /// <param name="check">Asks the node whether it would create a VM.</param>
    public (CreateVmRequest Request, string[] Warnings) ForNew(CreateVmRequest request, Action<CreateVmRequest> check)
    {
        string? text = GroupList.Write(groups);
        if (text is null || OlderNode() is not { } older)
        {
            return (request with { InheritedGroups = text }, []);
        }

        CreateVmRequest unplugged = request with { Nics = [.. (request.Nics ?? []).Select(nic => nic with { Link = "down" })] };
        return CloneLinks.Refusal(() => check(unplugged)) is null
            ? (unplugged, [Instead(request.Name, "is disconnected", text, older)])
            : (request with { DesiredState = "stopped" }, [Instead(request.Name, "stays off", text, older)]);
    }

    /// <summary>Adds the groups to an existing VM before it gets the disks of another one.</summary>
    /// <returns>False if the VM must stay off instead.</returns>
    public bool TryAdd(string vm)
    {
        if (groups.IsEmpty)
        {
            return true;
        }

        string text = GroupList.Write(groups.Concat(GroupList.Read(CloneJob.SpecOf(context.Client, vm).InheritedGroups)))!;
        if (OlderNode() is { } older)
        {
            bool isDisconnected = CloneLinks.Refusal(() => context.Client.SetVm(vm, new SetVmRequest { Link = "down" })) is null;
            context.Report.Warn(Instead(vm, isDisconnected ? "is disconnected" : "stays off", text, older));
            return isDisconnected;
        }

        foreach (string warning in context.Client.SetVm(vm, new SetVmRequest { InheritedGroups = text }).Value.Warnings.OrEmpty())
        {
            context.Report.Warn(warning);
        }

        return true;
    }

    private static string Instead(string vm, string precaution, string text, NodeSummary older) =>
        $"VM '{vm}' {precaution}, because {Feature.InheritedGroups.LackOf(older.Name, older.Version)}; "
        + $"after the upgrade, and before you connect or start the VM: kctl set vm {vm} --inherited-groups {text}";

    private NodeSummary? OlderNode() => context.Client.Nodes().FirstOrDefault(node => node.FeatureLevel < Feature.InheritedGroups.Level);
}
