using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Vms;

/// <summary>Reads the state of network devices from sysfs, for programs that do not contact the daemon.</summary>
/// <param name="root">The directory with an entry for each device.</param>
internal sealed class DeviceFiles(string root)
{
    private const int Up = 1;

    public static DeviceFiles OfHost { get; } = new("/sys/class/net");

    /// <summary>Whether a device is up. A device other than a bridge must also be attached to one.</summary>
    public bool IsReady(string device)
    {
        string directory = Path.Combine(root, device);
        try
        {
            int flags = Convert.ToInt32(File.ReadAllText(directory + "/flags").Trim(), 16);
            return (flags & Up) != 0 && (Directory.Exists(directory + "/bridge") || Directory.Exists(directory + "/brport"));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            return false;
        }
    }

    /// <summary>Whether the bridge of a network is ready. A bridge of the host can have any name, so an attached NIC of the network counts too.</summary>
    public bool HasNetwork(string network)
    {
        string alias = KernelFacts.Alias($"net={network} nic=");
        return IsReady(DerivedNames.Bridge(network))
            || Directory.EnumerateDirectories(root).Any(d => AliasOf(d).StartsWith(alias, StringComparison.Ordinal) && IsReady(Path.GetFileName(d)));
    }

    private static string AliasOf(string directory)
    {
        try
        {
            return File.ReadAllText(directory + "/ifalias");
        }
        catch (IOException)
        {
            // The device was deleted meanwhile.
            return "";
        }
    }
}
