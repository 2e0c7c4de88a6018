using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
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
    public async Task<string?> FindAsync(IPNetwork range, CancellationToken token)
    {
        string? user = UserOnHost(range) ?? await AnswerInAsync(range, token);
        return user is null ? null : $"{user}, which overlaps the range {range}";
    }

    /// <summary>Returns the command that sets a range which is free in the catalog and on this host. Thread-safe.</summary>
    public async Task<Remedy> SuggestAsync(IPNetwork taken, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        foreach (IPNetwork other in MeshRanges.InsteadOf(taken, now.View).Except(MeshSetting.Of(now).RangesInUse))
        {
            if (await FindAsync(other, token) is null)
            {
                return Remedy.SetMeshRange(other.ToString());
            }
        }

        return Remedy.Run("kctl set cluster --help");
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        MeshCard? card = CardOf(read.Read(task, CardOf));
        string? user = card is null ? null : await FindAsync(card.Range, token);
        _finding = user is null ? null : FindingOf($"{user} of the mesh", card!, await SuggestAsync(card!.Range, token));
        read.Within(user is null ? _pause : _pauseWhileUsed);
    }

    private static MeshCard? CardOf(MeshTask wanted) => wanted.Situation?.Self.IsInMesh == true ? wanted.Situation.Self : null;

    private static Finding FindingOf(string cause, MeshCard own, Remedy change) => own.IsMember
        ? FindingKinds.MeshRangeInUse.For(cause, change).WithAdvice("if this cuts the node off, stop that program during the change")
        : FindingKinds.MeshRangeInUse.For(cause).WithAdvice("this host can join when the mesh has another range")
            .WithHint($"run on a member: {change.Command}");

    private string? UserOnHost(IPNetwork range)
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
            .FirstOrDefault(r => r.Destination.PrefixLength >= PrefixLengthMin && HostSubnets.Overlap(r.Destination, range));
        return route is null ? null : $"device {kernel.FindLink(route.LinkIndex!.Value)?.Name} has a route to {route.Destination}";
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
