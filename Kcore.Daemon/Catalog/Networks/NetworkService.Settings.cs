using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog.Networks;

// Settings of the whole cluster. Like a network, a setting is a claim in this node's own origin, so changing it needs no quorum.
internal sealed partial class NetworkService
{
    /// <summary>Changes one setting.</summary>
    /// <exception cref="RefusedException">
    /// InvalidArgument if the request has no setting, two settings or an invalid value. FailedPrecondition if the range is in use.
    /// </exception>
    public Task<ChangeReceipt> SetAsync(ClusterSettingsRequest request, CancellationToken token) => (Given(request.Encryption), Given(request.TransitRange)) switch
    {
        (null, null) when Given(request.PathMtu) is { } mtu => SetPathMtuAsync(mtu.Trim(), token),
        ({ } encryption, null) when Given(request.PathMtu) is null
            && NetworkSpec.NameOf(NetworkRequest.EncryptionOf(encryption)) is var value =>
            SetAsync(new Setting(SettingFact.Encryption, "DefaultEncryption", value, "encryption of new vxlan networks", EncryptionSetting, _ => { }), token),
        (null, { } text) when Given(request.PathMtu) is null && Range(text) is var range => SetAsync(TransitRange(range), token),
        (null, null) => throw Errors.Invalid("the request has no setting", Remedy.Run("kctl cluster set --help")),
        _ => throw Errors.Invalid("the request has two settings", "each setting needs a request of its own"),
    };

    /// <summary>
    /// Chooses another transit range. It is one of those that Kcore uses by itself, and comes after the present one. So nodes with different conflicts do not switch back
    /// and forth.
    /// </summary>
    /// <returns>False if an operator has chosen the present range, or if no other one is free.</returns>
    public async Task<bool> LeaveTransitRangeAsync(IPNetwork range, Func<IPNetwork, bool> isTaken, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        IPNetwork[] free = [.. Facts.TransitRange.Others().SkipWhile(r => r != range).Skip(1).Where(r => !isTaken(r) && UserOf(r, now) is null)];
        return free.Length > 0 && await SetAsync(TransitRange(free[0]), token) is not null;
    }

    private static Setting TransitRange(IPNetwork range) => new(
        SettingFact.TransitRange, "TransitRange", range.ToString(), "addresses of the nodes for routing between hosts", v => v.TransitRange?.ToString() ?? "", now => CheckRange(range, now));

    /// <param name="Text">Description for the event.</param>
    /// <param name="Check">Throws if the value is currently not possible.</param>
    private sealed record Setting(string Name, string Kind, string Value, string Text, Func<CatalogView, string> Now, Action<CatalogSnapshot> Check);

    private static string? Given(string? text) => string.IsNullOrWhiteSpace(text) ? null : text;

    private static IPNetwork Range(string text) => Facts.TransitRange.TryParse(text, out IPNetwork? range)
        ? range.Value
        : throw Errors.Invalid(
            $"transit-range must be an IPv4 range of /{Facts.TransitRange.PrefixLength}",
            Remedy.Run($"kctl cluster set transit-range {Facts.TransitRange.Default}"),
            $"transit-range: {(text.Length <= 64 ? text : text[..64] + "…")}");

    /// <exception cref="RefusedException">FailedPrecondition: the range is in use. The error suggests a free one.</exception>
    private static void CheckRange(IPNetwork range, CatalogSnapshot now)
    {
        if (UserOf(range, now) is { } user)
        {
            IPNetwork? free = Facts.TransitRange.Others().Cast<IPNetwork?>().FirstOrDefault(r => UserOf(r!.Value, now) is null);
            throw Errors.Precondition(
                $"{range} overlaps {user.Taken} of {user.Name}",
                free is null ? Remedy.ListAllNetworks : Remedy.Run($"kctl cluster set transit-range {free}"));
        }
    }

    /// <summary>Returns what has addresses of a range, or null if the range is free.</summary>
    private static (string Name, IPNetwork Taken)? UserOf(IPNetwork range, CatalogSnapshot now) =>
        MeshPool.Overlaps(range) ? ("the tunnel addresses of encrypted networks", MeshPool.Network)
        : now.View.AllNetworks.FirstOrDefault(n => n.Spec.Type != NetworkType.Bridge && HostSubnets.Overlap(n.Spec.Subnet, range)) is { } network ? ($"network '{network.Name}'", network.Spec.Subnet)
        : MeshRanges.Overlapping(range, now) is { } ofMesh ? ("the mesh", ofMesh)
        : now.View.Nodes.Values.FirstOrDefault(n => range.Contains(n.HostAddress)) is { } node
            ? ($"the tunnel address of node {node.Name}", new IPNetwork(node.HostAddress, 32))
        : null;

    private async Task<ChangeReceipt> SetAsync(Setting setting, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogView view = catalog.Current.Current.View;
        string before = setting.Now(view);
        if (setting.Value == before)
        {
            return new ChangeReceipt("unchanged", setting.Kind, setting.Value, self.Name);
        }

        setting.Check(catalog.Current.Current);
        await ClusterSetting.SetAsync(self, cluster, catalog, setting.Name, setting.Value, token);
        events.Add(
            EventTypes.ClusterSettingChanged, $"{setting.Text}: {before} -> {setting.Value}", self.Id.ToString(), setting.Name,
            ("value", setting.Value));
        return new ChangeReceipt("set", setting.Kind, setting.Value, self.Name);
    }
}
