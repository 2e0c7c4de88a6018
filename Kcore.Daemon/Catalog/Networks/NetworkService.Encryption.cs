using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

// The default encryption of new overlays. Like a network, it is a claim in this node's own origin, so changing it needs no quorum.
internal sealed partial class NetworkService
{
    private static readonly TimeSpan FirstWordTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// True if this node knows the settings of its cluster. A new node does not, until it has received the catalog of another node. If it used its own default,
    /// it could create an unencrypted network in a cluster that encrypts by default.
    /// </summary>
    /// <param name="hasContacts">Whether the node has the addresses of other nodes.</param>
    internal static bool HasHeardTheOthers(CatalogSnapshot now, NodeId self, bool hasContacts) =>
        now.Gossip.HasAgreed
        || (!now.Gossip.Members.Members.Any(m => m.IsActive && m.Id != self) && (!hasContacts || KnowsOthers(now, self)));

    private static bool KnowsOthers(CatalogSnapshot now, NodeId self) => now.View.Nodes.Keys.Any(n => n != self);

    /// <exception cref="RefusedException">Unavailable: no other node has answered yet.</exception>
    private async Task HearTheOthersAsync(CancellationToken token)
    {
        bool hasContacts = cluster.HasContacts;
        CatalogSnapshot now = await catalog.Current.WhenAsync(s => HasHeardTheOthers(s, self.Id, hasContacts), FirstWordTimeout, Time, token);

        // The catalogs of other nodes change all the time, so this node may never agree with them completely. If it has received their facts, these are
        // recent enough.
        if (!HasHeardTheOthers(now, self.Id, hasContacts) && !KnowsOthers(now, self.Id))
        {
            throw Errors.Unavailable(
                "this node does not know yet whether its cluster encrypts new vxlan networks: no other node has answered",
                Remedy.ShowStatus, "--encryption none and --encryption wireguard do not need an answer");
        }
    }

    /// <summary>Encryption that follows only from public addresses differs from both values, so that either choice is stored.</summary>
    private static string EncryptionSetting(CatalogView view) =>
        view.ChosenEncryption is null && NetworkSpec.EncryptionOf(view.DefaultEncryption) != Encryption.None
            ? $"{view.DefaultEncryption} because of public addresses"
            : view.DefaultEncryption;

    /// <summary>
    /// Completes an overlay whose request names no encryption. An existing network keeps its encryption, so that a repeated request
    /// changes nothing, even if the default is different now. A new network gets the default, unless it is routed.
    /// </summary>
    private static NetworkSpec WithEncryptionLeftOpen(NetworkSpec spec, NetworkSpec? existing, CatalogView view)
    {
        if (existing is not null)
        {
            return spec with { Encryption = existing.Encryption, IsClearTextChosen = existing.IsClearTextChosen };
        }

        return spec.IsRouted ? spec : spec with { Encryption = DefaultEncryption(view) };
    }

    /// <exception cref="RefusedException">FailedPrecondition: the network needs the mesh, which cannot be switched on.</exception>
    private void CheckMeshFor(Decision decision, NetworkSpec spec, CatalogSnapshot now)
    {
        MeshNeed? need = MeshNeed.UnmetFor(decision.Name, spec, now);
        if (need is null)
        {
            return;
        }

        // The subnet of the new network can itself be the obstacle.
        CatalogSnapshot after = now with { View = After(decision, spec, now.View) };
        MeshObstacle? obstacle = MeshObstacle.ToSwitchingByItself(after, self.WireguardPort);
        if (obstacle is not null)
        {
            throw Errors.Precondition(
                $"{need}, but {obstacle.Cause}", obstacle.Next, "--encryption none creates it in clear text, which strangers can read");
        }
    }

    private static Encryption DefaultEncryption(CatalogView view) =>
        NetworkSpec.EncryptionOf(view.DefaultEncryption) ?? throw Errors.Precondition(
            $"this version of kcored does not know the encryption that new vxlan networks get in this cluster: {view.DefaultEncryption}",
            Remedy.ListVersions,
            "an upgrade of kcored on this node adds it",
            "--encryption none and --encryption wireguard work with this version");
}
