using System.Globalization;
using Kcore.Daemon.Persistence;
using Kcore.Netlink;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Attachments;

/// <summary>
/// The network namespace that a NIC leads into. A name below /run/netns stays valid when the namespace is created again, for example after a reboot. A
/// process id does not, because the kernel reuses it for other processes. Such a namespace is identified by device and inode (namespaces(7)) and by the boot.
/// </summary>
internal static class GuestNamespace
{
    /// <summary>The identity to store with the path; null for a path that is valid by itself.</summary>
    /// <exception cref="NetlinkException">The path does not lead to a network namespace.</exception>
    public static string? Identify(string path)
    {
        using NetworkNamespace opened = NetworkNamespace.Open(path);
        return IsOfProcess(path) ? IdentityOf(opened) : null;
    }

    /// <param name="identity">As stored; null also for a NIC that an earlier version attached.</param>
    /// <exception cref="NetlinkException">The namespace is gone. The path may lead to another one by now.</exception>
    public static NetworkNamespace Open(string path, string? identity)
    {
        var opened = NetworkNamespace.Open(path);
        if (identity is null || identity == IdentityOf(opened))
        {
            return opened;
        }

        opened.Dispose();
        throw new NetlinkException(
            $"open the network namespace {path}", new NetlinkError(Errno.ENOENT, "the process has ended, and another one has its id"));
    }

    public static bool IsThere(string path, string? identity)
    {
        try
        {
            using NetworkNamespace opened = Open(path, identity);
            return true;
        }
        catch (NetlinkException)
        {
            return false;
        }
    }

    public static bool IsOfProcess(string path) => path.StartsWith("/proc/", StringComparison.Ordinal);

    private static string IdentityOf(NetworkNamespace opened) =>
        string.Create(CultureInfo.InvariantCulture, $"{HostBoot.Id} {opened.Identity.Device} {opened.Identity.Inode}");
}
