using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>An address conflict: another machine uses the address that this node advertises.</summary>
internal sealed record AddressConflict(IPAddress Address, string Device, PhysicalAddress Other)
{
    public override string ToString()
    {
        string mac = string.Join(':', Other.GetAddressBytes().Select(b => b.ToString("x2", CultureInfo.InvariantCulture)));
        return $"another machine (MAC {mac}) uses {Address}, the address of this node, so traffic to this node gets lost: "
            + $"give that machine in the LAN of {Device} another address";
    }

    /// <summary>
    /// Returns a conflict with the first sender that uses the address and is not a device of this host. Null if there is none. Pure.
    /// </summary>
    /// <param name="frames">The received ARP frames.</param>
    /// <param name="address">The address of this node.</param>
    /// <param name="device">The device on which the frames arrived.</param>
    /// <param name="isOwn">Whether this host has the MAC. A second card on the same LAN can answer for the addresses of the first one.</param>
    public static AddressConflict? Of(IEnumerable<byte[]> frames, IPAddress address, string device, Func<PhysicalAddress, bool> isOwn)
    {
        foreach (byte[] frame in frames)
        {
            if (ArpFrame.SenderOf(frame) is var (mac, used) && used.Equals(address) && !isOwn(mac))
            {
                return new AddressConflict(address, device, mac);
            }
        }

        return null;
    }
}

/// <summary>A machine on the LAN with the same MAC as this host, as after copying a VM. Switches send the packets for both to either of them.</summary>
/// <param name="Address">The address of the other machine.</param>
internal sealed record MacConflict(IPAddress Address, string Device, PhysicalAddress Mac)
{
    public override string ToString()
    {
        string mac = string.Join(':', Mac.GetAddressBytes().Select(b => b.ToString("x2", CultureInfo.InvariantCulture)));
        return $"{Address} has the same MAC {mac} as {Device} of this host, so packets to both get lost: give one of the two machines another MAC";
    }

    /// <param name="neighbours">The kernel's ARP entries of the device. It has no entries for addresses of this host.</param>
    public static MacConflict? Of(IEnumerable<NeighbourInfo> neighbours, string device, PhysicalAddress mac) =>
        neighbours.FirstOrDefault(n => mac.Equals(n.Mac) && n.Destination is not null) is { Destination: { } address } ? new MacConflict(address, device, mac) : null;
}

/// <summary>
/// Regularly sends an ARP probe to find out whether another machine uses the advertised address (RFC 5227) or the MAC of its device. Also makes the kernel check
/// whether the default gateway answers.
/// </summary>
internal sealed partial class AddressProber(Published<Underlay> underlay, TimeProvider time, ILogger logger)
    : HostReconciler("the search for machines with the address of this node", time, logger, _pace)
{
    /// <summary>Maximum number of frames that are read after one probe. Only an ARP storm produces more within the wait.</summary>
    private const int FramesMax = 4096;

    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _wait = TimeSpan.FromSeconds(1);

    // The result of the last probe. Null if no other machine answered.
    private string? _conflict;

    public override IEnumerable<Finding> Findings =>
        Volatile.Read(ref _conflict) is { } conflict ? [.. base.Findings, FindingKinds.AddressInUse.For(conflict)] : base.Findings;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        string? found = null;
        try
        {
            HostInterfaceReader.ReadGateway()?.Ask();
            found = await ProbeAsync(underlay.Current, token);
            if (found is not null && found != _conflict)
            {
                Log.Used(Logger, found);
            }
        }
        finally
        {
            Volatile.Write(ref _conflict, found);
        }

        read.Within(_pace);
    }

    private async Task<string?> ProbeAsync(Underlay now, CancellationToken token)
    {
        (IPAddress address, string device) = (now.Advertised.Address, now.Advertised.Interface);
        if (now is not { Obstacle: null, DeadDevice: null } || address.AddressFamily != AddressFamily.InterNetwork || IPAddress.IsLoopback(address))
        {
            return null;
        }

        LinkInfo? link;
        using (var route = RouteSocket.Open())
        {
            link = route.FindLink(device);
        }

        if (link is not { IsUp: true, Mac: { } mac } || mac.GetAddressBytes().Length != 6 || (link.Flags & (LinkFlags.NoArp | LinkFlags.Loopback)) != LinkFlags.None)
        {
            return null;
        }

        using var socket = ArpSocket.Open(link.Index);
        socket.Send(ArpFrame.Probe(mac, address));
        await Task.Delay(_wait, Time, token);
        using var after = RouteSocket.Open();

        // The host can have thousands of devices, so read them only if somebody has answered.
        var own = new Lazy<HashSet<PhysicalAddress>>(() => [.. after.DumpLinks().Select(l => l.Mac).OfType<PhysicalAddress>()]);
        return AddressConflict.Of(Received(socket), address, device, other => own.Value.Contains(other))?.ToString()
            ?? MacConflict.Of(after.DumpNeighbours(AddressFamily.InterNetwork, link.Index), device, mac)?.ToString();
    }

    private static IEnumerable<byte[]> Received(ArpSocket socket)
    {
        byte[] frame = new byte[64];
        for (int count = 0; count < FramesMax && socket.Receive(frame) is > 0 and int length; count++)
        {
            yield return frame[..length];
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1154, LogLevel.Warning, "{Conflict}")]
        public static partial void Used(ILogger logger, string conflict);
    }
}
