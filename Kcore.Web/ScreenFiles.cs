using System.Text.RegularExpressions;

namespace Kcore.Web;

/// <summary>The files of noVNC, which draws the screens of VMs in the page. They come from the package <c>novnc</c> of the host.</summary>
public static partial class ScreenFiles
{
    /// <summary>Directory of the package.</summary>
    private const string Installed = "/usr/share/novnc";

    /// <summary>Names another directory with noVNC.</summary>
    private const string Variable = "KCORE_NOVNC";

    private static string Directory => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } other ? other : Installed;

    public static bool AreInstalled => File.Exists(Path.Join(Directory, "core/rfb.js"));

    /// <param name="name">The name of a file of the page.</param>
    /// <returns>Null if it is not a file of noVNC.</returns>
    public static Stream? Open(string name) =>
        Script().Match(name) is { Success: true } script && Path.Join(Directory, script.Groups["path"].ValueSpan) is var path && File.Exists(path) ? File.OpenRead(path) : null;

    // Only the client itself and its libraries. No part of the path begins with a dot.
    [GeneratedRegex(@"^novnc/(?<path>(core|vendor)(/[A-Za-z0-9_-][A-Za-z0-9_.-]*)+\.js)\z", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Script();
}
