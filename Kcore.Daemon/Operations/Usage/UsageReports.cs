using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Collects the usage of all nodes.</summary>
internal sealed class UsageReports(CatalogHub catalog, UsageMeter meter, PathObservationSets paths, MeshPathLoop mesh, NodeSurvey survey)
{
    public async Task<UsageReport> OwnAsync(CancellationToken token) => new([await MeasureAsync(token)], []);

    private async Task<NodeUsage> MeasureAsync(CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        return await meter.MeasureAsync(token) with
        {
            Paths =
            [
                .. paths.Direct.Current.Paths.Where(p => p.Value.State is PathState.Broken or PathState.TooSmall)
                    .Select(p => new PathProblem(now.NameOf(p.Key), p.Value.State == PathState.Broken ? "broken" : "too-small"))
                    .OrderBy(p => p.To, StringComparer.Ordinal),
            ],
            Mesh = MeshPathReports.Summarise(MeshPathReports.Of(mesh.Sights(), now).Values),
        };
    }

    public async Task<UsageReport> AllAsync(ApiCaller? caller, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<NodeReply<UsageReport>> replies = await survey.AskAsync(
            now.Surveyed, Routes.Usage, ApiJson.Default.UsageReport, OwnAsync, caller, token);
        return new UsageReport(
            [.. replies.SelectMany(r => r.Answer?.Nodes ?? []).Select(n => NodeRoom.WithVms(n, now)).OrderBy(n => n.Node, StringComparer.Ordinal)],
            [.. replies.Select(r => r.Failure).OfType<string>().Order(StringComparer.Ordinal)]);
    }
}
