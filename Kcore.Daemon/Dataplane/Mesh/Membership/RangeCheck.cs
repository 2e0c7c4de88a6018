using System.Net;
using System.Net.Sockets;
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
internal sealed class RangeCheck(Published<MeshTask> task, HomeNamespace home, TimeProvider time, ILogger logger)
    : HostReconciler("the range of the mesh", time, logger)
{
    public const string Advice = "give that program another range, such as 198.19.0.0/17";

    /// <summary>Reserved for examples (RFC 2606).</summary>
    private const string AnyName = "example.com";

    /// <summary>A proxy answers without asking anybody, so a slow answer needs no attention.</summary>
    private static readonly TimeSpan _answerWithin = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan _pause = TimeSpan.FromHours(1), _pauseWhileUsed = TimeSpan.FromSeconds(10);

    private volatile Finding? _finding;

    public override IEnumerable<Finding> Findings => _finding is { } finding ? [.. base.Findings, finding] : base.Findings;

    /// <summary>Returns a clause that names the other user of the range, or null. Thread-safe.</summary>
    public async Task<string?> FindAsync(CancellationToken token)
    {
        string? user = UserOnHost() ?? await AnswerInRangeAsync(token);
        return user is null ? null : $"{user}, which is in the mesh's range {MeshAddresses.Range}";
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        bool isInMesh = IsInMesh(read.Read(task, IsInMesh));
        string? user = isInMesh ? await FindAsync(token) : null;
        _finding = user is null ? null : FindingKinds.MeshRangeInUse.For(user).WithAdvice(Advice, ':');
        read.Within(user is null ? _pause : _pauseWhileUsed);
    }

    private static bool IsInMesh(MeshTask wanted) => wanted.Situation?.Self.IsInMesh == true;

    private string? UserOnHost()
    {
        using RouteSocket kernel = home.OpenRoute();
        int? own = kernel.FindLink(MeshAddresses.Device)?.Index;
        AddressInfo? address = kernel.DumpAddresses().FirstOrDefault(a => a.LinkIndex != own && MeshAddresses.Contains(a.Address));
        if (address is not null)
        {
            return $"device {kernel.FindLink(address.LinkIndex)?.Name} has the address {address.Address}";
        }

        // Further links have routes of Kcore to the addresses of the nodes.
        RouteInfo? route = kernel.DumpRoutes(AddressFamily.InterNetwork)
            .Where(r => r is { Kind: RouteKind.Unicast, LinkIndex: not null, Protocol: not KcoreMark.Protocol } && r.LinkIndex != own)
            .FirstOrDefault(r => MeshAddresses.Contains(r.Destination.BaseAddress));
        return route is null ? null : $"device {kernel.FindLink(route.LinkIndex!.Value)?.Name} has a route to {route.Destination}";
    }

    private async Task<string?> AnswerInRangeAsync(CancellationToken token)
    {
        try
        {
            IPAddress[] answers = await Dns.GetHostAddressesAsync(AnyName, AddressFamily.InterNetwork, token)
                .WaitAsync(_answerWithin, Time, token);
            IPAddress? fake = Array.Find(answers, MeshAddresses.Contains);
            return fake is null ? null : $"the name server answers {AnyName} with {fake}";
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            return null;
        }
    }
}
