using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>Corrects the configuration of a guest interface inside its namespace.</summary>
internal static class GuestWriter
{
    /// <exception cref="DataplaneException">The kernel refused a change, or the interface does not exist.</exception>
    /// <exception cref="Kcore.Netlink.NetlinkException">The namespace no longer exists.</exception>
    public static void Configure(GuestInterface guest, GuestFaults faults, int hostIndex)
    {
        using NetworkNamespace ns = GuestNamespace.Open(guest.NamespacePath, guest.NamespaceIdentity);
        using RouteSocket socket = RouteSocket.Open(ns);
        LinkInfo? link = socket.FindLink(guest.Name);
        if (link is not { Kind: "veth" } || link.LinkedIndex != hostIndex)
        {
            throw new DataplaneException($"{guest.Name} in {guest.NamespacePath} is not the other end of {guest.HostDevice}");
        }

        RouteBatch batch = new();
        batch.ChangeLink(link.Index, new LinkChange
        {
            Mac = faults.HasFlag(GuestFaults.Mac) ? guest.Mac : null,
            Mtu = faults.HasFlag(GuestFaults.Mtu) ? guest.Mtu : null,
            Up = true,
        });
        if (faults.HasFlag(GuestFaults.Mtu))
        {
            // The interface loses or gains IPv6 if its MTU crosses 1,280, so read it after the change.
            Execute(socket, batch, guest);
            batch = new RouteBatch();
            link = socket.FindLink(link.Name) ?? link;
        }

        if (faults.HasFlag(GuestFaults.LoopbackDown) && socket.FindLink("lo") is { } loopback)
        {
            batch.ChangeLink(loopback.Index, new LinkChange { Up = true });
        }

        (IPAddress Local, int PrefixLength, IPAddress Gateway)[] addresses = [.. guest.Addresses(GuestReader.HasIpv6(link))];
        foreach ((IPAddress local, int prefixLength, _) in faults.HasFlag(GuestFaults.Address) ? addresses : [])
        {
            batch.ReplaceAddress(link.Index, local, prefixLength, InterfaceAddress.FlagsOf(local));
        }

        if (faults.HasFlag(GuestFaults.StaleAddress))
        {
            foreach (AddressInfo old in socket.DumpAddresses(link.Index))
            {
                if (old.LinkIndex == link.Index
                    && GuestComparison.IsStale(guest, new GuestAddress(old.Address, old.PrefixLength, old.Protocol == KcoreMark.Protocol)))
                {
                    batch.DeleteAddress(link.Index, old.Address, old.PrefixLength);
                }
            }

            // Without an IPv6 address, programs would wait for answers if there still was a default route.
            foreach (GuestRoute old in GuestReader.DefaultRoutes(socket, link, AddressFamily.InterNetworkV6).Where(r => r is { Ours: true, Gateway.IsIPv6LinkLocal: false } && !addresses.Any(a => a.Gateway.Equals(r.Gateway))))
            {
                batch.DeleteRoute(new RouteSpec { Destination = SourceRouting.DefaultOf(old.Gateway!), Gateway = old.Gateway, LinkIndex = link.Index });
            }
        }

        foreach ((IPAddress source, int prefixLength, IPAddress gateway) in faults.HasFlag(GuestFaults.DefaultRoute) ? addresses : [])
        {
            // Keep a default route of another program or another NIC.
            if (GuestReader.DefaultRoutes(socket, link, gateway.AddressFamily).All(r => r.Ours))
            {
                batch.ReplaceRoute(new RouteSpec { Destination = SourceRouting.DefaultOf(gateway), Gateway = gateway, LinkIndex = link.Index });
            }
            else
            {
                SourceRouting.Add(batch, socket, link, source, prefixLength, gateway);
            }
        }

        Execute(socket, batch, guest);
    }

    private static void Execute(RouteSocket socket, RouteBatch batch, GuestInterface guest)
    {
        BatchResult outcome = socket.Execute(batch);
        if (outcome.Failures is [var first, ..])
        {
            throw new DataplaneException($"{guest.Name} in {guest.NamespacePath}: {first.Description}: {first.Error}");
        }
    }
}
