using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Collects the disks of all nodes.</summary>
internal sealed class DiskLists(DiskService disks, VmReports reports, CatalogHub catalog, NodeSurvey survey)
{
    /// <param name="vm">Null for all VMs.</param>
    /// <param name="isLocal">Asks no other node.</param>
    public async Task<DiskReport> ListAsync(string? vm, bool isLocal, ApiCaller? caller, CancellationToken token)
    {
        (string? name, DiskReport[] found, ImmutableArray<string> missing) = await AskAsync(vm, isLocal, caller, token);
        IEnumerable<DiskInfo> shown = found.SelectMany(r => r.Disks).Where(d => name is null || d.Vm == name);
        return new DiskReport(
            [.. shown.OrderBy(d => d.Vm is null).ThenBy(d => d.Vm, StringComparer.Ordinal).ThenBy(d => d.Name, StringComparer.Ordinal)], missing);
    }

    /// <summary>Returns the kept disks of all nodes that have a name.</summary>
    public async Task<DiskInfo[]> KeptAsync(string name, ApiCaller? caller, CancellationToken token) =>
        [.. (await ListAsync(vm: null, isLocal: false, caller, token)).Disks.Where(d => d.Vm is null && d.Name == name.Trim())];

    private DiskReport Own() => new([.. disks.List()], []);

    private async Task<(string? Vm, DiskReport[] Answers, ImmutableArray<string> Missing)> AskAsync(
        string? vm, bool isLocal, ApiCaller? caller, CancellationToken token)
    {
        (string Name, NodeId Node)? place = vm is null ? null : reports.Locate(vm);
        if (isLocal)
        {
            return (place?.Name, [Own()], []);
        }

        ImmutableArray<NodeReply<DiskReport>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed.Where(m => place is null || m.Id == place.Value.Node),
            Routes.Disks + "?local=true",
            ApiMessage.JsonOf<DiskReport>(),
            _ => Task.FromResult(Own()),
            caller,
            token);
        DiskReport[] answers = [.. replies.Select(r => r.Answer).OfType<DiskReport>()];
        return (place?.Name, answers, [.. replies.Select(r => r.Failure).OfType<string>()]);
    }
}
