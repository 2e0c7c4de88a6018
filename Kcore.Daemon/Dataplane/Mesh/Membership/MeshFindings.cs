using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>Finds what keeps this node or its cluster out of the mesh.</summary>
internal sealed class MeshFindings(
    LocalNode self, ICatalog catalog, MeshRoleLoop role, MeshSeeds seeds, MeshPathLoop paths, Published<MeshStatus> device)
    : IFindingSource
{
    private const int NamedMax = 3;

    public IEnumerable<Finding> Findings
    {
        get
        {
            CatalogSnapshot now = catalog.Current.Current;
            MeshSetting setting = role.SettingIn(now.View);
            Entrance entrance = role.Entrance.Current;
            string? failure = device.Current.Failure ?? paths.News.Current.Failure;
            if (failure is not null && (setting.Mode != MeshMode.Off || entrance.Step == EntranceStep.Entering))
            {
                yield return FindingKinds.MeshDown.For($"this node cannot use the mesh: {failure}");
            }

            Finding? needed = AutomaticMesh.FindingOf(now, self.WireguardPort);
            if (needed is not null)
            {
                yield return needed;
            }

            if (entrance.Step == EntranceStep.Unanswered)
            {
                string asked =
                    string.Join(", ", seeds.Current.Current.Seeds.Take(NamedMax).Select(e => $"UDP port {e.Port} of {e.Address}"));
                yield return FindingKinds.NoMemberReachable.For($"no member answers at {asked}")
                    .WithAdvice("open this port in the firewalls on the way, or forward it at the router of a member", ':')
                    .WithHint("a cluster with guests listens only after you run on a member: kctl set cluster --mesh on")
                    .WithHint("if only this host is reachable, run on a member: kctl cluster token --invite ADDRESS_OF_THIS_HOST");
            }

            IReadOnlyList<MeshSight> sights = setting.IsAdvertised && paths.Routes.Current.Routes?.IsSettled == true ? paths.Sights() : [];
            bool isCutOff = sights.Count > 0 && !sights.Any(sight => sight.Answers);
            MeshSight? lockedOut = sights.FirstOrDefault(sight => !sight.Answers && HasOtherKey(sight, now));
            if (lockedOut is not null)
            {
                string name = now.NameOf(lockedOut.Node);
                string text = isCutOff
                    ? $"this node and node {name} have different cluster keys: the one that was away during a rotation needs a new token"
                    : $"node {name} has another cluster key, so it needs a new token";
                yield return FindingKinds.LockedOut.For(text, Remedy.Run("kctl cluster join --help"))
                    .WithNodes(name)
                    .WithHint("kctl cluster token creates a token, and kctl cluster join TOKEN uses it");
            }
            else if (isCutOff)
            {
                string advice = $"if they run, open {PortsOf(sights, now)} in the firewalls on the way, "
                    + $"or let UDP port {self.WireguardPort} of this host be reached from outside";
                yield return FindingKinds.NoMemberReachable.For("no member answers in the mesh", Remedy.ListVersions)
                    .WithAdvice(advice, ':')
                    .WithNodes(sights.Take(NamedMax).Select(sight => now.NameOf(sight.Node)));
            }
        }
    }

    private bool HasOtherKey(MeshSight peer, CatalogSnapshot now) =>
        MeshMembers.FactOf<MeshEndsFact>(peer.Node, now.View)?.Candidates.Any(candidate => paths.HasOtherKey(candidate.Address)) == true;

    private static string PortsOf(IEnumerable<MeshSight> sights, CatalogSnapshot now) => string.Join(
        " or ",
        from sight in sights.Take(NamedMax)
        let port = now.View.Nodes.GetValueOrDefault(sight.Node)?.Wireguard?.Port ?? MeshIntent.Port
        select $"UDP port {port} of node {now.NameOf(sight.Node)}");
}
