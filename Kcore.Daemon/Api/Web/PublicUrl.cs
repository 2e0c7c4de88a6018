using Kcore.Contracts;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Api.Web;

/// <summary>The URL at which users reach the cluster, if it differs from the addresses of the nodes: a name in the DNS, or a reverse proxy.</summary>
internal static class PublicUrl
{
    public const string Setting = "https-url";

    private const int LengthMax = 300;

    /// <returns>Null if it is not set.</returns>
    public static string? Of(CatalogSnapshot now) => now.View.Settings.GetValueOrDefault(Setting)?.Value is { Length: > 0 } url ? url : null;

    /// <summary>Returns a URL as browsers write it in the header Origin (RFC 6454, section 6.2). Null for <c>off</c>.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string? Parse(string given)
    {
        string text = given.Trim();
        if (text.Equals("off", StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        // A single word is more likely a mistyped "off" than a host.
        return text.Length <= LengthMax && text.AsSpan().ContainsAny('.', ':')
            && Uri.TryCreate(text.Contains("://", StringComparison.Ordinal) ? text : $"https://{text}", UriKind.Absolute, out Uri? url)
            && url is { Scheme: "https", UserInfo: "", PathAndQuery: "/", Fragment: "" }
                ? $"https://{(url.HostNameType == UriHostNameType.Dns ? url.IdnHost : url.Host)}{(url.IsDefaultPort ? "" : $":{url.Port}")}"
                : throw Errors.Invalid(
                    "the URL must have https://, a host and optionally a port, but no path",
                    Remedy.Run("kctl set cluster --help"), "off removes it");
    }
}
