using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.ClusterAddresses;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Web;

/// <summary>The port on which all nodes serve HTTPS, and the URL at which users reach it.</summary>
internal sealed class HttpsSetting(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, WebLoop web, OwnKeys keys, Published<Underlay> underlay, EventLog events,
    CheckedClock time)
{
    private const string Name = SettingFact.Https, Off = "off";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(45);

    /// <summary>Returns the URL for links and bookmarks, without a final slash.</summary>
    /// <param name="own">The address of this node.</param>
    public static string UrlOf(CatalogSnapshot now, IPAddress own, int port) =>
        PublicUrl.Of(now) ?? $"https://{new IPEndPoint(AddressElection.Answering(now) ?? own, port)}";

    /// <returns>Null if HTTPS is off.</returns>
    public static int? PortOf(CatalogSnapshot now) => Number(now.View.Settings.GetValueOrDefault(Name)?.Value);

    public static string? CertificateOf(CatalogSnapshot now) => now.View.Settings.GetValueOrDefault(WebCertificate.Setting)?.Value;

    /// <returns>Null for <c>off</c>.</returns>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static int? Parse(string text) => text.Trim().Equals(Off, StringComparison.OrdinalIgnoreCase) ? null : Number(text.Trim())
        ?? throw Errors.Invalid("https must be a port from 1 to 65535, or off", Remedy.ServeHttps);

    /// <returns>Null if HTTPS is off.</returns>
    public HttpsInfo? Report() => web.Status.Current is { Port: { } port } now
        ? new HttpsInfo(UrlOf(catalog.Current.Current, underlay.Current.Advertised.Address, port), now.Certificate?.Source, now.Certificate?.Pin, now.Obstacle)
        {
            Fingerprint = now.Certificate?.Fingerprint,
            IsShared = now.Certificate?.IsShared,
            Port = port,
            Url = now.Url,
        }
        : null;

    /// <summary>Changes the setting, and waits until this node has applied it.</summary>
    /// <exception cref="RefusedException">The value is invalid, the port is in use on this node or published, or a node is too old.</exception>
    public async Task<ChangeReceipt> SetAsync(string text, CancellationToken token)
    {
        int? port = Parse(text), before = PortOf(catalog.Current.Current);
        string value = TextOf(port);
        if (port != before && port is { } wanted)
        {
            Check(wanted);
        }

        // The certificate comes first, so that no node starts with another one.
        string? certificate = port is null ? null : await ShareCertificateAsync(token);
        if (port != before)
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, Name, port is null ? "" : value, token);
            events.Add(
                EventTypes.ClusterSettingChanged, $"port for HTTPS: {TextOf(before)} -> {value}", self.Id.ToString(), Name,
                ("value", value));
        }

        await web.Status.WhenAsync(status => status.Port == port && (port is null || status.SharedCertificate == certificate), Timeout, time, token);
        return new ChangeReceipt(port == before ? "unchanged" : "set", "Https", value, self.Name);
    }

    /// <summary>Changes the <see cref="PublicUrl"/>, and waits until this node has applied it.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public async Task<ChangeReceipt> SetUrlAsync(string text, CancellationToken token)
    {
        string? url = PublicUrl.Parse(text), before = PublicUrl.Of(catalog.Current.Current);
        if (url != before)
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, PublicUrl.Setting, url ?? "", token);
            events.Add(
                EventTypes.ClusterSettingChanged, $"public URL: {before ?? Off} -> {url ?? Off}", self.Id.ToString(), PublicUrl.Setting,
                ("value", url ?? Off));
        }

        await web.Status.WhenAsync(status => status.Url == url, Timeout, time, token);
        return new ChangeReceipt(url == before ? "unchanged" : "set", "Url", url ?? Off, self.Name);
    }

    private static int? Number(string? text) =>
        ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port > 0 ? port : null;

    private static string TextOf(int? port) => port?.ToString(CultureInfo.InvariantCulture) ?? Off;

    /// <summary>Stores the certificate for all nodes, unless the stored one is still right.</summary>
    private async Task<string> ShareCertificateAsync(CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        (string Name, IPAddress Address)[] nodes =
        [
            .. now.Gossip.Members.Members.Where(m => m.Status != MemberStatus.Left).OrderBy(m => m.Name, StringComparer.Ordinal)
                .Take(WebCertificate.NodesMax).Select(m => (m.Name, now.HostAddressOf(m))),
        ];
        IPAddress[] addresses = [.. nodes.Select(n => n.Address).Append(ClusterAddress.Of(now.View)).OfType<IPAddress>()];
        string certificate = WebCertificate.ForSetting(
            keys.Status.Current.Content.ActiveKey.Secret, CertificateOf(now), [.. nodes.Select(n => n.Name)], addresses, time.GetUtcNow());
        if (certificate != CertificateOf(now))
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, WebCertificate.Setting, certificate, token);
        }

        return certificate;
    }

    private void Check(int port)
    {
        PortChecks.CheckUnpublished(TransportProtocol.Tcp, port, catalog.Current.Current);
        if (new HostPorts().HolderOf(TransportProtocol.Tcp, IPAddress.Any, port) is { } holder)
        {
            throw Errors.Precondition($"port {port} of node {self.Name} is in use by {holder}", Remedy.Run("ss -ltnp"));
        }
    }
}
