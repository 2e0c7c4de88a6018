using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The unprivileged user that owns the files of VMs and runs qemu-img. Without systemd, it also runs the hypervisors.</summary>
internal static class HypervisorUser
{
    public const string Name = "kcore-vm";

    /// <summary>Returns null if hypervisors run as the user of the daemon.</summary>
    public static SystemUser? Find() => Host.Current.FindUser(Name);

    /// <inheritdoc cref="SystemUser.Give"/>
    public static void Give(string path) => Find()?.Give(path);

    /// <summary>Creates a socket to which this user can connect. An old one of this name is replaced.</summary>
    public static IListener Listen(string path)
    {
        OwnFiles.Delete(path);
        IListener listener = Host.Current.Listen(path);
        Give(path);
        return listener;
    }
}
