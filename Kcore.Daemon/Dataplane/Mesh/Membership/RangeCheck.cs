using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>
/// Finds other users of the mesh's range on this host and at its name server. Proxies such as Clash answer every name with an address
/// of that range, so the mesh would cut the host and its guests off from the internet.
/// </summary>
internal sealed class RangeCheck(Published<MeshTask> task, ICatalog catalog, HomeNamespace home, TimeProvider time, ILogger logger)
    : HostReconciler("the range of the mesh", time, logger)
{
    /// <summary>VPN programs replace the default route with some routes that are wider than this.</summary>
    private const int PrefixLengthMin = 8;

    /// <summary>Reserved for examples (RFC 2606).</summary>
    private const string AnyName = "example.com";

    /// <summary>A proxy answers without asking anybody, so a slow answer needs no attention.</summary>
    private static readonly TimeSpan _answerWithin = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan _pause = TimeSpan.FromHours(1), _pauseWhileUsed = TimeSpan.FromSeconds(10);

    private volatile Finding? _finding;

    public override IEnumerable<Finding> Findings => _finding is { } finding ? [.. base.Findings, finding] : base.Findings;

    /// <summary>Returns a clause that names the other user of the range, or null. Thread-safe.</summary>
    /// <param name="countsWiderRoutes">True if a route such as 10.0.0.0/8 counts. Only a user can know that a part of it is free.</param>
    public async Task<string?> FindAsync(IPNetwork range, bool countsWiderRoutes, CancellationToken token)
    {
        string? user = UserOnHost(range, countsWiderRoutes) ?? await AnswerInAsync(range, token);
        return user is null ? null : $"{user}, which overlaps the range {range}";
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        IPNetwork? range = RangeOf(read.Read(task, RangeOf));
        string? user = range is null ? null : await FindAsync(range.Value, countsWiderRoutes: false, token);
        _finding = user is null ? null
            : FindingKinds.MeshRangeInUse.For($"{user} of the mesh", MeshRanges.Leaving(range!.Value, catalog.Current.Current.View));
        read.Within(user is null ? _pause : _pauseWhileUsed);
    }

    private static IPNetwork? RangeOf(MeshTask wanted) => wanted.Situation?.Self.IsInMesh == true ? wanted.Situation.Self.Range : null;

    private string? UserOnHost(IPNetwork range, bool countsWiderRoutes)
    {
        using RouteSocket kernel = home.OpenRoute();
        int? own = kernel.FindLink(MeshAddresses.Device)?.Index;
        AddressInfo? address = kernel.DumpAddresses().FirstOrDefault(a => a.LinkIndex != own && range.Contains(a.Address));
        if (address is not null)
        {
            return $"device {kernel.FindLink(address.LinkIndex)?.Name} has the address {address.Address}";
        }

        // Further links have routes of Kcore to the addresses of the nodes.
        RouteInfo? route = kernel.DumpRoutes(AddressFamily.InterNetwork)
            .Where(r => r is { Kind: RouteKind.Unicast, LinkIndex: not null, Protocol: not KcoreMark.Protocol } && r.LinkIndex != own)
            .FirstOrDefault(r => Counts(r.Destination));
        return route is null ? null : $"device {kernel.FindLink(route.LinkIndex!.Value)?.Name} has a route to {route.Destination}";

        bool Counts(IPNetwork routed) => range.Contains(routed.BaseAddress)
            || (countsWiderRoutes && routed.PrefixLength >= PrefixLengthMin && routed.Contains(range.BaseAddress));
    }

    private async Task<string?> AnswerInAsync(IPNetwork range, CancellationToken token)
    {
        try
        {
            IPAddress[] answers = await Dns.GetHostAddressesAsync(AnyName, AddressFamily.InterNetwork, token)
                .WaitAsync(_answerWithin, Time, token);
            IPAddress? fake = Array.Find(answers, range.Contains);
            return fake is null ? null : $"the name server answers {AnyName} with {fake}";
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            return null;
        }
    }
}
