using System.Net.Sockets;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Nftables;

namespace Kcore.Netlink.Conntrack;

/// <summary>Deletes UDP flows from the kernel's connection tracking. Requires CAP_NET_ADMIN.</summary>
public static class UdpFlows
{
    /// <summary>IPCTNL_MSG_CT_GET and IPCTNL_MSG_CT_DELETE of NFNL_SUBSYS_CTNETLINK.</summary>
    private const ushort GetFlows = 0x101, DeleteFlow = 0x102;

    /// <summary>Deletes the selected flows in the namespace of the calling thread. The next packet of such a flow passes the rules for NAT again.</summary>
    /// <exception cref="NetlinkException">The kernel refused a request, for example because it lacks nf_conntrack_netlink.</exception>
    public static void Delete(AddressFamily family, Func<UdpFlow, bool> isSelected)
    {
        // NFPROTO_IPV4 and NFPROTO_IPV6.
        byte protocol = family == AddressFamily.InterNetwork ? (byte)2 : (byte)10;
        using NftablesSocket socket = NftablesSocket.Open();
        List<UdpFlow> selected = [];
        socket.Ask("list the tracked UDP flows", GetFlows, Nlm.Dump, UdpFlow.WriteFilter, Select, protocol);
        foreach (UdpFlow flow in selected)
        {
            try
            {
                socket.Ask("delete a tracked UDP flow", DeleteFlow, Nlm.Ack, flow.WriteKey, (scoped in _) => false, protocol);
            }
            catch (NetlinkException e) when (e.Errno == Errno.ENOENT)
            {
                // The flow has expired since the dump.
            }
        }

        bool Select(scoped in NetlinkMessage message)
        {
            if (UdpFlow.Decode(message) is { } flow && isSelected(flow))
            {
                selected.Add(flow);
            }

            return false;
        }
    }
}
