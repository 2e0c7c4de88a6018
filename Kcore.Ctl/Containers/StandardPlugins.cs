using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Containers;

/// <summary>The standard plugins of the Container Network Interface, which other programs install.</summary>
internal static class StandardPlugins
{
    /// <summary>The directories in which distributions and Kubernetes install plugins.</summary>
    private static readonly string[] _directories = ["/usr/lib/cni", "/opt/cni/bin", "/usr/libexec/cni"];

    /// <summary>Returns the directories of the runtime, followed by the usual ones.</summary>
    /// <param name="path">The variable CNI_PATH of the runtime. Null if it has none.</param>
    public static string PathOf(string? path) =>
        string.Join(':', (path ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries).Concat(_directories).Distinct(StringComparer.Ordinal));

    /// <param name="path">The directories to search, separated by colons.</param>
    /// <param name="purpose">What needs the plugin, for the error.</param>
    /// <exception cref="ProblemException">The plugin is not installed.</exception>
    public static string Find(string name, string path, string purpose) =>
        ProgramPath.Find(name, path)
        ?? throw CommandFailure.Invalid(
            $"{purpose} the CNI plugin '{name}', which is not installed", Remedy.Run("apt-get install containernetworking-plugins"));
}
