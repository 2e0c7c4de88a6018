using System.Net.NetworkInformation;
using System.Security.Cryptography;
using Kcore.Netlink.Route;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Tap;

/// <summary>
/// Lets a device receive frames as if its other end had sent them. A temporary TAP device redirects its frames there (tc-mirred(8)).
/// The device itself is not changed, and the kernel removes the TAP device when its descriptor is closed, also after a crash.
/// </summary>
public sealed class FrameInjector : IDisposable
{
    /// <summary>The names of the temporary devices begin with this.</summary>
    public const string Prefix = "kprobe";

    private const int OffloadHeaderBytes = 10;

    private readonly FileStream _tap;

    private FrameInjector(SafeFileHandle tap, PhysicalAddress mac) => (_tap, HostMac) = (new(tap, FileAccess.Write, bufferSize: 0), mac);

    /// <summary>The host takes frames to this MAC as its own, unless the device is the port of a bridge.</summary>
    public PhysicalAddress HostMac { get; }

    /// <summary>Works in the network namespace of the calling thread, which must be that of the socket.</summary>
    /// <exception cref="NetlinkException">The kernel lacks one of the modules sch_ingress, cls_u32 and act_mirred.</exception>
    public static FrameInjector Open(RouteSocket route, int linkIndex)
    {
        string name = Prefix + RandomNumberGenerator.GetHexString(8, lowercase: true);
        SafeFileHandle tap = TapDevice.Attach(name);
        try
        {
            // Otherwise udev would replace the random MAC a moment later.
            PhysicalAddress mac = new([0x02, .. RandomNumberGenerator.GetBytes(5)]);
            int own = route.FindLink(name)!.Index;
            RouteBatch batch = new();
            batch.AddFilterHooks(own);
            batch.AddRedirect(own, linkIndex);
            batch.ChangeLink(own, new LinkChange { Mac = mac, Up = true });
            route.Execute(batch).ThrowIfFailed();
            return new FrameInjector(tap, mac);
        }
        catch
        {
            tap.Dispose();
            throw;
        }
    }

    /// <summary>The frame is lost if the device has no carrier.</summary>
    /// <exception cref="IOException">Another program has changed the TAP device.</exception>
    public void Send(ReadOnlySpan<byte> frame) => _tap.Write([.. new byte[OffloadHeaderBytes], .. frame]);

    public void Dispose() => _tap.Dispose();
}
