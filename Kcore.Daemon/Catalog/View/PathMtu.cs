using System.Globalization;

namespace Kcore.Daemon.Catalog.View;

/// <summary>
/// The setting for the largest packet that all paths between the hosts carry, in bytes. Overlays derive their MTU from it. Kcore never changes it by itself,
/// because running guests keep the MTU with which they started.
/// </summary>
internal static class PathMtu
{
    public const string Setting = "path-mtu";

    /// <summary>The value with which each host uses the MTU of its own card.</summary>
    public const string Off = "off";

    /// <summary>Every IPv4 host must accept packets of 576 bytes (RFC 791), and an encrypted overlay adds 110.</summary>
    public const int Min = 686;

    public const int Max = 65535;

    /// <summary>Returns null if the setting is off.</summary>
    public static int? Of(CatalogView view) => Parse(view.Settings.GetValueOrDefault(Setting)?.Value);

    /// <summary>Returns the size of the largest tunnel packet that a host sends through a card with this MTU.</summary>
    public static int Limit(int cardMtu, CatalogView view) => Math.Min(cardMtu, Of(view) ?? cardMtu);

    /// <summary>Returns null unless the text is a number from <see cref="Min"/> to <see cref="Max"/>.</summary>
    public static int? Parse(string? text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int bytes) && bytes is >= Min and <= Max ? bytes : null;

    public static string TextOf(int? bytes) => bytes?.ToString(CultureInfo.InvariantCulture) ?? Off;
}
