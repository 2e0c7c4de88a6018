using System.Text;
using Kcore.Netlink.Interop;
using Kcore.Netlink.Route;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Tap;

/// <summary>
/// Creates and deletes persistent TAP and TUN devices in the network namespace of the calling thread. It uses ioctl calls on <c>/dev/net/tun</c>, because
/// rtnetlink cannot create these devices (linux/if_tun.h).
/// </summary>
public static unsafe class TapDevice
{
    private const string CloneDevice = "/dev/net/tun";
    private const int RequestBytes = 40;
    private const int FlagsOffset = 16;
    private const ushort Tun = 0x0001;
    private const ushort Tap = 0x0002;
    private const ushort MultiQueue = 0x0100;
    private const ushort NoPacketInformation = 0x1000;
    private const ushort OffloadHeader = 0x4000;
    private const nuint TUNSETIFF = 0x400454ca;
    private const nuint TUNSETPERSIST = 0x400454cb;
    private const nuint TUNSETOWNER = 0x400454cc;

    /// <summary>
    /// Creates a persistent TAP device, which continues to exist while no program has it open.
    /// Idempotent: an existing device with matching settings only gets the owner.
    /// </summary>
    /// <param name="name">Name of the device. See <see cref="LinkName"/> for valid names.</param>
    /// <param name="owner">As for <see cref="SetOwner"/>. Before Linux 7.3, every user can attach to a device without an owner.</param>
    /// <param name="multiQueue">Whether the device supports several queues. A VM cannot change this later.</param>
    /// <exception cref="NetlinkException">
    /// EBUSY if a VM has the device open. EINVAL if a device with this name is not a TAP or has a different queue setting. ENOENT or ENXIO if the tun driver is
    /// missing.
    /// </exception>
    public static void Create(string name, uint owner, bool multiQueue = false)
    {
        using SafeFileHandle device = Attach(name, multiQueue);
        Control(device, TUNSETOWNER, owner, $"set the owner of the TAP {name}");
        Control(device, TUNSETPERSIST, 1, $"keep the TAP {name}");
    }

    /// <summary>Lets only this user attach to a TAP device without CAP_NET_ADMIN. Has no effect if the device does not exist.</summary>
    /// <exception cref="NetlinkException">Same errors as for <see cref="Create"/>.</exception>
    public static void SetOwner(string name, uint owner)
    {
        SafeFileHandle attached;
        try
        {
            attached = Attach(name);
        }
        catch (NetlinkException e) when (e.Errno == Errno.EINVAL)
        {
            attached = Attach(name, multiQueue: true);
        }

        using SafeFileHandle device = attached;
        Control(device, TUNSETOWNER, owner, $"set the owner of the TAP {name}");
    }

    /// <summary>
    /// Creates a persistent TUN device, which carries IP packets without Ethernet headers. The device continues to exist while no program has it open. Another
    /// program can then take it over together with its addresses and routes. Idempotent: an existing device with matching settings stays unchanged.
    /// </summary>
    /// <exception cref="NetlinkException">Same errors as for <see cref="Create"/>.</exception>
    public static void CreateTun(string name)
    {
        using SafeFileHandle device = Open(name, Tun | NoPacketInformation);
        Control(device, TUNSETPERSIST, 1, $"keep the TUN {name}");
    }

    /// <summary>
    /// Deletes a persistent TAP device. Succeeds if the device does not exist. Parameters and errors are the same as for <see cref="Create"/>.
    /// </summary>
    public static void Delete(string name, bool multiQueue = false)
    {
        using SafeFileHandle device = Attach(name, multiQueue);
        Control(device, TUNSETPERSIST, 0, $"delete the TAP {name}");
    }

    /// <summary>
    /// Attaches to a TAP device and creates it if it does not exist. Reads and writes on the descriptor transfer complete Ethernet frames, each preceded by a
    /// 10-byte virtio header.
    /// </summary>
    public static SafeFileHandle Attach(string name, bool multiQueue = false) =>
        Open(name, (ushort)(Tap | NoPacketInformation | OffloadHeader | (multiQueue ? MultiQueue : 0)));

    private static SafeFileHandle Open(string name, ushort flags)
    {
        LinkName.Check(name);
        int descriptor = LibC.Open(CloneDevice, LibC.O_RDWR | LibC.O_CLOEXEC, 0);
        if (descriptor < 0)
        {
            throw NetlinkException.FromLastError($"open {CloneDevice}");
        }

        var device = new SafeFileHandle(descriptor, ownsHandle: true);
        byte* request = stackalloc byte[RequestBytes];
        new Span<byte>(request, RequestBytes).Clear();
        Encoding.UTF8.GetBytes(name, new Span<byte>(request, LinkName.BytesMax));
        *(ushort*)(request + FlagsOffset) = flags;
        if (LibC.Ioctl(device, TUNSETIFF, request) != 0)
        {
            NetlinkException failure = NetlinkException.FromLastError($"attach to {name}");
            device.Dispose();
            throw failure;
        }

        return device;
    }

    private static void Control(SafeFileHandle device, nuint request, nuint argument, string operation)
    {
        if (LibC.Ioctl(device, request, argument) != 0)
        {
            throw NetlinkException.FromLastError(operation);
        }
    }
}
