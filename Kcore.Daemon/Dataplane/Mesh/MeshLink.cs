using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Route;
using Kcore.Netlink.Tap;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>Configures the network device of the mesh: group, MTU, address and state. This is the same for WireGuard in the kernel and in a process.</summary>
internal sealed class MeshLink(RouteSocket socket)
{
    private static readonly string _alias = KernelFacts.Alias("the encrypted mesh");

    public LinkInfo? Find() => socket.FindLink(MeshIntent.Device);

    /// <summary>Creates a WireGuard device in the kernel. Returns false if the kernel has no WireGuard.</summary>
    /// <exception cref="NetlinkException">The kernel refused for another reason.</exception>
    public bool TryCreate(int mtu)
    {
        RouteBatch batch = new();
        batch.CreateWireguard(new WireguardSpec { Name = MeshIntent.Device, Mtu = mtu, Up = false });
        return socket.Execute(batch).ErrorOf(0) is not { } error
            || (error.Errno == Errno.EOPNOTSUPP ? false : throw new NetlinkException($"make {MeshIntent.Device}", error));
    }

    /// <summary>Creates a tun device that a process can serve, and marks it as a device of Kcore.</summary>
    /// <exception cref="NetlinkException">The name is in use by another device, or the kernel has no tun driver.</exception>
    public void CreateServed(HomeNamespace home)
    {
        home.Run(() =>
        {
            ForkLock.Hold(() => TapDevice.CreateTun(MeshIntent.Device));
            return true;
        });
        if (Find() is { } made)
        {
            RouteBatch batch = new();
            batch.ChangeLink(made.Index, new LinkChange { Group = KcoreMark.LinkGroup, Alias = _alias });
            socket.Execute(batch).ThrowIfFailed();
        }
    }

    /// <summary>
    /// Corrects the settings, address and routes of the device, and returns a description of each change. A device that is down is set up last, after it has
    /// been configured.
    /// </summary>
    public IReadOnlyList<string> Adjust(LinkInfo seen, MeshIntent desired)
    {
        RouteBatch batch = new();
        List<string> done = [];
        AddressInfo[] ours = [.. socket.DumpAddresses().Where(a => a.LinkIndex == seen.Index && a.Protocol == KcoreMark.Protocol)];
        LinkChange change = new()
        {
            Group = seen.Group == KcoreMark.LinkGroup ? null : KcoreMark.LinkGroup,
            Alias = seen.Alias == _alias ? null : _alias,
            Mtu = seen.Mtu == desired.Mtu ? null : desired.Mtu,
        };
        if (change != new LinkChange())
        {
            batch.ChangeLink(seen.Index, change);
            done.Add(change.Mtu is { } mtu ? $"mtu {seen.Mtu} -> {mtu}" : "mark");
        }

        InterfaceAddress[] wanted =
            [.. desired.Further.Prepend(desired.Address).Select(a => new InterfaceAddress(seen.Name, a, PrefixOf(a)))];
        foreach (AddressInfo other in ours.Where(a => !wanted.Any(w => Is(a, w)) && !MayStay(a)))
        {
            batch.DeleteAddress(seen.Index, other.Address, other.PrefixLength);
            done.Add($"-{other.Address}");
        }

        InterfaceAddress[] missing = [.. wanted.Where(w => !ours.Any(a => Is(a, w)))];
        foreach (InterfaceAddress address in missing)
        {
            batch.ReplaceAddress(seen.Index, address.Local, address.PrefixLength);
            done.Add($"+{address.Local}");
        }

        if (seen.IsUp)
        {
            IReadOnlyList<RouteInfo> routes =
                [.. socket.DumpRoutes(AddressFamily.InterNetwork, RouteSpec.MainTable), .. socket.DumpRoutes(AddressFamily.InterNetwork, RouteSpec.LocalTable)];
            foreach (AddressRoute route in AddressRoutes.Missing([.. wanted.Except(missing).Select(own => (own, seen.Index))], routes))
            {
                batch.PrependRoute(route.Spec(seen.Index));
                done.Add($"+route {route.Destination}");
            }
        }

        if (!seen.IsUp)
        {
            batch.ChangeLink(seen.Index, new LinkChange { Up = true });
            done.Add("up");
        }

        if (batch.Count > 0)
        {
            socket.Execute(batch).ThrowIfFailed();
        }

        return done;

        bool MayStay(AddressInfo a) => desired.Undecided.Any(range => range.Contains(a.Address));

        static bool Is(AddressInfo a, InterfaceAddress wanted) => a.Address.Equals(wanted.Local) && a.PrefixLength == wanted.PrefixLength;
    }

    /// <summary>
    /// Lets the device forward the packets that this node relays. The kernel resets this with each change of ip_forward.
    /// </summary>
    /// <exception cref="IOException">The setting cannot be written.</exception>
    public static bool AllowRelaying()
    {
        const string Path = $"/proc/sys/net/ipv4/conf/{MeshIntent.Device}/forwarding";
        bool isOff = File.ReadAllText(Path).Trim() == "0";
        if (isOff)
        {
            File.WriteAllText(Path, "1");
        }

        return isOff;
    }

    private static int PrefixOf(IPAddress address) =>
        MeshPool.Contains(address) || MeshAddresses.IsRelayed(address) ? MeshPool.PrefixLength : MeshAddresses.PrefixLength;

    public void Delete(LinkInfo seen)
    {
        RouteBatch batch = new();
        batch.DeleteLink(seen.Index);
        if (socket.Execute(batch).ErrorOf(0) is { } error && error.Errno != Errno.ENODEV)
        {
            throw new NetlinkException($"delete {MeshIntent.Device}", error);
        }
    }
}
