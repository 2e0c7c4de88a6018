namespace Kcore.Daemon.Platform;

/// <summary>
/// The operating system of this node. The daemon always has Linux. A simulation runs several nodes in one process, and gives each its own
/// (docs/decisions/simulation-of-vms.md).
/// </summary>
internal static class Host
{
    private static readonly LinuxPlatform Linux = new();
    private static readonly AsyncLocal<IPlatform?> Replacement = new();

    /// <summary>A new value applies to the calling flow of execution, and to all tasks that it starts.</summary>
    public static IPlatform Current
    {
        get => Replacement.Value ?? Linux;
        set => Replacement.Value = value;
    }

    public static IFileSystem Files => Current.Files;

    /// <inheritdoc cref="IPlatform.Uptime"/>
    public static TimeSpan Uptime => Current.Uptime;
}
