namespace Kcore.TestKit;

/// <summary>The mirror from which the images of hosts are created.</summary>
public static class DebianMirror
{
    /// <summary>Debian mirror that overrides deb.debian.org.</summary>
    public const string Variable = "KCORE_TEST_MIRROR";

    /// <summary>The last arguments of mmdebstrap.</summary>
    public static IReadOnlyList<string> Arguments => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } mirror ? [mirror] : [];
}
