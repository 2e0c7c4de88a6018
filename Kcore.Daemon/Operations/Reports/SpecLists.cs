using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Collects the specifications of all VMs. Only the node of a VM has its specification.</summary>
internal sealed class SpecLists(VmReports reports, CatalogHub catalog, NodeSurvey survey)
{
    /// <param name="isLocal">Asks no other node.</param>
    public async Task<VmSpecReport> ListAsync(bool isLocal, ApiCaller? caller, CancellationToken token)
    {
        if (isLocal)
        {
            return Own();
        }

        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<NodeReply<VmSpecReport>> replies = await survey.AskAsync(
            now.Surveyed, Routes.VmSpecs + "?local=true", ApiMessage.JsonOf<VmSpecReport>(), _ => Task.FromResult(Own()), caller, token);
        return new VmSpecReport(
            [.. replies.SelectMany(reply => reply.Answer?.Vms ?? []).OrderBy(vm => vm.Name, StringComparer.Ordinal)],
            [.. replies.Select(reply => reply.Failure).OfType<string>()]);
    }

    private VmSpecReport Own() => new([.. reports.Specs()], []);
}
