namespace Kcore.TestKit;

/// <summary>A release of Debian that the package supports, by its code name.</summary>
public enum DebianRelease
{
    /// <summary>Debian 12.</summary>
    Bookworm,

    /// <summary>Debian 13.</summary>
    Trixie,
}
