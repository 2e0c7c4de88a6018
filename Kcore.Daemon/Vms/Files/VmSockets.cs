using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>File names of the sockets in <see cref="Drivers.VmLaunch.Sockets"/>.</summary>
internal static class VmSockets
{
    /// <summary>Control socket for the daemon. QEMU serves one client at a time on each socket.</summary>
    public const string Control = "control";

    /// <summary>Control socket for <c>kcored vm-shutdown</c>, which must work while the daemon uses the other socket or does not run.</summary>
    public const string Power = "power";

    public const string Console = "console";

    /// <summary>Screen, keyboard and mouse (RFB). Only for QEMU.</summary>
    public const string Screen = "screen";

    /// <summary>The connection of QEMU with swtpm.</summary>
    public const string Tpm = "tpm";

    /// <summary>The channel to the program qemu-guest-agent in the guest. Only for QEMU.</summary>
    public const string Agent = "agent";

    /// <summary>An empty file that says that Cloud Hypervisor was ended because its guest was off.</summary>
    public const string GuestOff = "guest-off";

    /// <summary>Returns the control socket for <c>kcored vm-shutdown</c>. Cloud Hypervisor has one socket for any number of clients.</summary>
    public static string PowerOf(HypervisorKind kind) => kind == HypervisorKind.CloudHypervisor ? Control : Power;
}
