using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.MeshPaths;
using Kcore.Daemon.Dataplane.Paths;

namespace Kcore.Daemon.Api.Usage;

/// <summary>Collects the usage of all nodes.</summary>
internal sealed class UsageReports(CatalogHub catalog, UsageMeter meter, PathObservationSets paths, MeshPathLoop mesh, NodeSurvey survey)
{
    /// <summary>Leaves out the newer figures if an older node asks, because it refuses an answer with an unknown member.</summary>
    public async Task<UsageReport> OwnAsync(ApiCaller? caller, CancellationToken token)
    {
        NodeUsage own = await MeasureAsync(token);
        CatalogSnapshot now = catalog.Current.Current;
        if (AskerLacks(Feature.UnknownMembers))
        {
            own = own with { Storages = null, Guests = [.. own.Guests.Select(guest => guest with { Disk = null, CpuWait = null })] };
        }

        if (AskerLacks(Feature.GuestMemory))
        {
            own = own with { Guests = [.. own.Guests.Select(guest => guest with { GuestMemoryBytes = null })] };
        }

        return new UsageReport([own], []);

        bool AskerLacks(Feature feature) => caller?.ForwardedBy is not null
            && !now.View.Nodes.Any(node => node.Value.Has(feature) && now.NameOf(node.Key) == caller.ForwardedBy);
    }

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
            now.Surveyed, Routes.Usage, ApiJson.Default.UsageReport, ended => OwnAsync(null, ended), caller, token);
        return new UsageReport(
            [.. replies.SelectMany(r => r.Answer?.Nodes ?? []).Select(n => NodeRoom.WithVms(n, now)).OrderBy(n => n.Node, StringComparer.Ordinal)],
            [.. replies.Select(r => r.Failure).OfType<string>().Order(StringComparer.Ordinal)]);
    }
}
