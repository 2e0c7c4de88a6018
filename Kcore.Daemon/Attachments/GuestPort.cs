using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Attachments;

/// <summary>A device that another program, such as libvirt, Incus or LXC, has added to a bridge of Kcore.</summary>
/// <param name="Identity">See <see cref="IdentityOf"/>.</param>
/// <param name="Mac">The MAC of the device on the host. It is related to that of the guest only if the device is a TAP.</param>
/// <param name="Heard">The senders of frames that the bridge has received from the device.</param>
internal sealed record GuestPort(string Bridge, string Device, string Identity, bool IsTap, PhysicalAddress Mac, ImmutableArray<GuestPort.Guest> Heard)
{
    /// <summary>The largest number of senders that are remembered. More than one means that the device leads to a router or a bridge.</summary>
    public const int HeardMax = 4;

    /// <param name="Address">The address under which the host knows the sender. Null if the guest has not contacted the host.</param>
    internal sealed record Guest(PhysicalAddress Mac, IPAddress? Address);

    /// <summary>
    /// Identifies a device by its interface index and the boot of the host. Names such as vnet0 are used again for other guests, indexes are not until the
    /// next boot.
    /// </summary>
    public static string IdentityOf(int index) => string.Create(CultureInfo.InvariantCulture, $"{index}@{HostBoot.Id}");

    public bool Equals(GuestPort? other) => other is not null
        && (Bridge, Device, Identity, IsTap, Mac) == (other.Bridge, other.Device, other.Identity, other.IsTap, other.Mac)
        && Heard.AsSpan().SequenceEqual(other.Heard.AsSpan());

    public override int GetHashCode() => HashCode.Combine(Bridge, Device, Identity);
}
