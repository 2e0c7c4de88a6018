using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Cluster.Discovery;

/// <summary>Implements <see cref="IMdnsNetwork"/> for the network namespace of the calling thread.</summary>
internal sealed class LinuxMdnsNetwork : IMdnsNetwork
{
    public ImmutableArray<MdnsInterface> Scan()
    {
        using RouteSocket socket = RouteSocket.Open();
        IReadOnlyList<AddressInfo> all = socket.DumpAddresses();
        IReadOnlyList<LinkInfo> links = HostInterfaceReader.Relevant(socket, all);
        HashSet<string> uplinks = [.. Uplinks.Possible(HostInterfaceReader.Read(socket, links, all)).Select(i => i.Name)];
        ILookup<int, AddressInfo> addresses = all
            .Where(a => a is { Address.AddressFamily: AddressFamily.InterNetwork, IsOfCluster: false })
            .ToLookup(a => a.LinkIndex);
        return
        [
            .. links
                .Where(link => uplinks.Contains(link.Name) && link.Flags.HasFlag(LinkFlags.Multicast))
                .Select(link => new MdnsInterface(link.Name, link.Index, [.. addresses[link.Index].Select(a => new MdnsSubnet(a.Address, a.PrefixLength))])),
        ];
    }

    public IMdnsSocket Open(MdnsInterface on) => new MdnsSocket(on);
}
