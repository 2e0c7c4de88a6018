using System.Collections.Immutable;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Cluster.Discovery;

/// <summary>Implements <see cref="IMdnsNetwork"/> for the network namespace of the calling thread.</summary>
internal sealed class LinuxMdnsNetwork : IMdnsNetwork, IDisposable
{
    private KernelNews? _news;
    private ImmutableArray<MdnsInterface>? _known;

    /// <summary>Reads the interfaces only if the kernel has reported a change.</summary>
    public ImmutableArray<MdnsInterface> Scan()
    {
        _news ??= KernelNews.Open();
        _known = _news.Take() ? null : _known;
        return _known ??= Read();
    }

    public IMdnsSocket Open(MdnsInterface on) => new MdnsSocket(on);

    public void Dispose() => _news?.Dispose();

    private static ImmutableArray<MdnsInterface> Read()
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
}
