using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Nics.Learning;

/// <summary>Asks a LAN by ARP probes whether a MAC answers for an IPv4 address.</summary>
internal sealed record LanQuestion(string Bridge, PhysicalAddress Mac, IPAddress Address)
{
    /// <summary>
    /// The probes outlast the announcements of a new port. These direct the switches to this host, and an answer directs them back.
    /// </summary>
    private const int Probes = 7;

    /// <summary>The most frames that are read after one probe.</summary>
    private const int FramesMax = 4096;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(350);

    /// <summary>False also if the bridge is missing or down.</summary>
    public async Task<bool> IsAnsweredAsync(HomeNamespace home, TimeProvider time, CancellationToken token)
    {
        bool isAnswered = false;
        try
        {
            using RouteSocket route = home.OpenRoute();
            if (route.FindLink(Bridge) is not { Mac: { } own } bridge)
            {
                return false;
            }

            using ArpSocket socket = home.Run(() => ArpSocket.Open(bridge.Index));
            for (int probe = 0; probe < Probes; probe++)
            {
                socket.Send(ArpFrame.Probe(own, Address));
                await Task.Delay(Pause, time, token);
                isAnswered |= HasAnswer(socket);
            }
        }
        catch (NetlinkException)
        {
            // The data plane reports the device.
        }

        return isAnswered;
    }

    /// <summary>Only replies count. The announcements of this node have the same sender, and a switch may reflect them.</summary>
    private bool HasAnswer(ArpSocket socket)
    {
        Span<byte> buffer = stackalloc byte[64];
        for (int count = 0; count < FramesMax && socket.Receive(buffer) is > 0 and int length; count++)
        {
            ReadOnlySpan<byte> frame = buffer[..length];
            if (ArpFrame.IsReply(frame) && ArpFrame.SenderOf(frame) is var (mac, address) && mac.Equals(Mac) && address.Equals(Address))
            {
                return true;
            }
        }

        return false;
    }
}
