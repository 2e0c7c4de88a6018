using System.Collections.Immutable;

namespace Kcore.Ctl.Output;

/// <summary>Shows a published port with its URLs.</summary>
internal static class PortText
{
    /// <summary>A large cluster has hundreds of addresses, and any of them will do.</summary>
    private const int UrlsShown = 6;

    /// <summary>Returns the line of the port, and below it one line for each URL.</summary>
    public static IEnumerable<string> Lines(string port, ImmutableArray<string>? urls) => urls is { IsDefault: false } all
        ? [port, .. all.Take(UrlsShown).Select(url => $"  {url}"), .. all.Length > UrlsShown ? (string[])[$"  and {all.Length - UrlsShown} more"] : []]
        : [port];
}
