using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>Reports nodes for <c>kctl</c>, from the local catalog.</summary>
internal sealed class NodeReports(
    LocalNode self, CatalogHub catalog, Published<Underlay> underlay, Published<HostObservations> hosts, PathObservationSets paths,
    MeshReports mesh, MeshPathLoop meshPaths, NodeFindings findings, TimeProvider time)
{
    public ImmutableArray<NodeSummary> List()
    {
        CatalogSnapshot now = catalog.Current.Current;
        var sites = new Sites(now);
        Dictionary<NodeId, MeshPath> inMesh = MeshPathReports.Of(meshPaths.Sights(), now);
        return [.. now.Members.Select(m => Summary(m, sites, inMesh, now)).OrderBy(n => n.Name, StringComparer.Ordinal)];
    }

    public NodeDetail Describe(string nameOrId)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Member member = now.FindNode(nameOrId.Trim()) is { } id && now.MemberOf(id) is { } found
            ? found
            : throw Errors.NotFound($"node '{nameOrId}' is not known", Remedy.ListNodes);
        now.View.Nodes.TryGetValue(member.Id, out NodeFact? fact);
        bool isSelf = member.Id == self.Id;
        HostState host = hosts.Current.Of(member.Id);
        bool isRebooting = PlannedReboot.Of(member, now, time.GetUtcNow()) is { Phase: RebootPhase.Down };
        bool isLost = member.Status == MemberStatus.Dead && host != HostState.Answers && !isRebooting;
        RemovalAdvice? advice = isLost ? RemovalAdvice.ForDead(member.Id, now) : null;
        string[] warnings = isRebooting ? [] : [.. WarningsOf(member, host), .. PathWarnings(member)];
        MeshEndsFact? ends = MeshMembers.FactOf<MeshEndsFact>(member.Id, now.View);
        return new NodeDetail
        {
            Summary = Summary(member, new Sites(now), MeshPathReports.Of(meshPaths.Sights(), now), now),
            AddressReason = isSelf ? underlay.Current.Advertised.Reason : null,
            UnderlayInterface = fact?.UnderlayInterface,
            PublicInterfaces = fact is { Exposure.PublicNics.Count: > 0 } ? [.. fact.Exposure.PublicNics] : null,
            UnderlayMtu = fact?.UnderlayMtu,
            Host = isSelf ? null : TextOf(host),
            Path = paths.Direct.Current.Of(member.Id) is { } path ? new NodePath(TextOf(path.State), path.Full, path.Passes) : null,
            Epoch = member.Epoch,
            Incarnation = member.Incarnation,
            GossipPort = member.Endpoint.Port,
            RaftPort = member.RaftPort,
            WireguardKey = fact?.Wireguard?.Key.ToString(),
            MeshAddress = now.View.Mesh.GetValueOrDefault(member.Id)?.ToString(),
            Candidates = ends is null ? null : [.. ends.Candidates.Select(endpoint => endpoint.ToString())],
            LastHandshake = mesh.LastHandshake(member.Id, fact),
            Networks =
            [
                .. from network in now.View.AllNetworks
                   let part = now.View.PartOf(network.Uid, member.Id)
                   where part is not null
                   select new NodeNetwork(network.Name, part.State.ToString(), part.Reason),
            ],
            Warnings = isSelf
                ? [.. findings.Current.Select(f => f.Text)]
                : [.. warnings, .. advice is null ? Array.Empty<string>() : [advice.Text]],
            Next = advice?.Next?.Command,
        };
    }

    private static string TextOf(HostState state) => state switch
    {
        HostState.Answers => "answers",
        HostState.Mute => "mute",
        HostState.Silent => "silent",
        _ => "unknown",
    };

    private static string TextOf(PathState state) => state switch
    {
        PathState.Works => "works",
        PathState.TooSmall => "too-small",
        PathState.Broken => "broken",
        _ => "unknown",
    };

    private IEnumerable<string> PathWarnings(Member member)
    {
        foreach (PathObservations way in paths.Current)
        {
            if (way.Of(member.Id) is { } sight && PathFinding.Of(member.Name, sight, underlay.Current) is { } finding)
            {
                yield return finding.ToString();
            }
        }
    }

    private static IEnumerable<string> WarningsOf(Member member, HostState host)
    {
        if (member.Status == MemberStatus.Dead)
        {
            yield return host switch
            {
                HostState.Silent => "neither kcored nor the host answers, so other nodes send nothing to its guests",
                HostState.Answers => "kcored does not answer, but the host does, so its guests stay reachable; "
                    + $"check kcored there: ssh root@{member.Endpoint.Address} systemctl status kcored",
                HostState.Mute => "kcored does not answer, and the host never answered a ping, so its guests may still run; check the host",
                _ => "kcored does not answer; its guests may still run",
            };
        }
    }

    private NodeSummary Summary(Member member, Sites sites, Dictionary<NodeId, MeshPath> inMesh, CatalogSnapshot now)
    {
        now.View.Nodes.TryGetValue(member.Id, out NodeFact? fact);
        return new NodeSummary(
            member.Id.ToString(),
            member.Name,
            member.Endpoint.Address.ToString(),
            member.Status.ToString().ToLowerInvariant(),
            now.View.Voters.Contains(member.Id) ? "voter" : "observer",
            fact?.VxlanDisabled ?? false,
            now.View.AllNetworks.Count(n => now.View.PartOf(n.Uid, member.Id) is not null),
            fact?.Version ?? "",
            fact?.Drained ?? false,
            fact?.Level ?? 0)
        {
            Witness = fact is { IsWitness: true } ? true : null,
            RebootingUntil = PlannedReboot.DeadlineOf(member, now, time.GetUtcNow()),
            Site = sites.NameOf(member.Id),
            Links = LinkReports.OfNode(member.Id, now),
            HostAddress = fact is { IsInMesh: true } && !IPAddress.IsLoopback(fact.HostAddress) ? fact.HostAddress.ToString() : null,
            MeshPath = inMesh.GetValueOrDefault(member.Id),
        };
    }
}
