using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Reads what systemd-networkd has applied to a device.</summary>
internal static class NetworkdFiles
{
    private const string FileKey = "NETWORK_FILE=";

    /// <summary>A drop-in hides those with the same name in later directories (systemd.network(5)).</summary>
    private static readonly ImmutableArray<string> _directories =
        ["/etc/systemd/network", "/run/systemd/network", "/usr/local/lib/systemd/network", "/usr/lib/systemd/network"];

    /// <summary>Returns the texts of the device's .network file and of its drop-ins, in the order in which networkd reads them.</summary>
    /// <exception cref="DataplaneException">networkd names no file.</exception>
    public static IEnumerable<string> Of(string device, int index)
    {
        string file = Lines($"links/{index}").FirstOrDefault(l => l.StartsWith(FileKey, StringComparison.Ordinal))?[FileKey.Length..]
            ?? throw new DataplaneException($"systemd-networkd does not name the file that configures {device}");
        return _directories
            .Select(directory => Path.Combine(directory, Path.GetFileName(file) + ".d"))
            .Where(Directory.Exists)
            .SelectMany(directory => Directory.EnumerateFiles(directory, "*.conf"))
            .DistinctBy(Path.GetFileName, StringComparer.Ordinal)
            .OrderBy(Path.GetFileName, StringComparer.Ordinal)
            .Prepend(file)
            .Select(File.ReadAllText);
    }

    /// <summary>Returns null if the device has no lease, or if its client id contains no IAID.</summary>
    public static uint? IaidOf(int index) => NetworkdConfiguration.IaidOf([.. Lines($"leases/{index}"), .. Lines($"links/{index}")]);

    private static string[] Lines(string name) => Path.Combine("/run/systemd/netif", name) is var path && File.Exists(path) ? File.ReadAllLines(path) : [];
}
