using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;
using Kcore.Netlink.Tap;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>Sends the probes of a trace where the packets of its source enter this host, so that they pass the same rules.</summary>
internal sealed class ProbeSender(LocalNode self, CatalogHub catalog, HomeNamespace home, TimeProvider time)
{
    /// <summary>A packet is sent this often, so that packet loss or a slow guest is not taken for a block.</summary>
    private const int Attempts = 4;

    /// <summary>The loopback device allows more than any network carries.</summary>
    private const int MtuMax = 9000;

    private static readonly TimeSpan AttemptLimit = TimeSpan.FromMilliseconds(750), PollInterval = TimeSpan.FromMilliseconds(15);

    /// <param name="Received">Returns the packets of the trace that were handed to the source so far.</param>
    private sealed record Origin(IPAddress Address, int Mtu, Action<byte[]> Send, Func<IEnumerable<ProbeEcho>> Received);

    public Task<SendResult> SendAsync(SendOrder order, Recording recording, CancellationToken token) => order switch
    {
        { Guest: not null } => AsGuestAsync(order, order.Guest, recording, token),
        { Client: not null } => AsClientAsync(order, order.Client, recording, token),
        _ => AsHostAsync(order, recording, token),
    };

    private async Task<SendResult> AsGuestAsync(SendOrder order, ProbedPort guest, Recording recording, CancellationToken token)
    {
        using RouteSocket route = home.OpenRoute();
        LinkInfo port = route.FindLink(guest.Device) ?? throw Gone(guest.Device);
        using FrameInjector injector = await InjectorAsync(route, port, token);
        PhysicalAddress mac = PhysicalAddress.Parse(guest.Mac);
        PhysicalAddress? nextHop = null;
        using (PacketWatch answers = home.Run(() => PacketWatch.Open(FrameFilter.AnswersFor(order.NextHop!))))
        {
            await RepeatAsync(
                () => injector.Send(AddressFrames.Request(mac, guest.Address, order.NextHop!)),
                () =>
                {
                    nextHop = answers.Read().FirstOrDefault(answer => answer.IsOutgoing && answer.LinkIndex == port.Index)?.Sender;
                    return nextHop is not null;
                },
                token);
        }

        if (nextHop is null)
        {
            return new SendResult(port.Mtu, []) { LacksNextHop = true };
        }

        Origin origin = new(
            guest.Address, port.Mtu, packet => injector.Send(AddressFrames.Enclose(packet, mac, nextHop)),
            () => recording.Read().Where(seen => seen.IsOutgoing && seen.Device == port.Name).Select(seen => seen.Packet));
        return await ProbeAsync(order, origin, recording, token);
    }

    private async Task<SendResult> AsClientAsync(SendOrder order, IPAddress client, Recording recording, CancellationToken token)
    {
        using RouteSocket route = home.OpenRoute();
        LinkInfo entrance = order.LanGuest is null ? RouteTo(client, route).Device : UplinkOf(order.LanGuest, route);
        using FrameInjector injector = await InjectorAsync(route, entrance, token);
        PhysicalAddress receiver = order.LanGuest is null ? injector.HostMac : PhysicalAddress.Parse(order.LanGuest.Mac);
        Origin origin = new(
            client, entrance.Mtu, packet => injector.Send(AddressFrames.Enclose(packet, injector.HostMac, receiver)),
            () => recording.Read().Where(seen => seen.IsLeaving).Select(seen => seen.Packet));
        return await ProbeAsync(order, origin, recording, token);
    }

    private async Task<SendResult> AsHostAsync(SendOrder order, Recording recording, CancellationToken token)
    {
        using RouteSocket route = home.OpenRoute();
        (LinkInfo device, IPAddress source) = RouteTo(order.Target, route);
        using Socket socket =
            home.Run(() => new Socket(order.Target.AddressFamily, SocketType.Raw, ProtocolType.Raw) { Blocking = false });
        using HostReplies replies = new(recording.Probes, source);
        home.Run(replies.Open);
        return await ProbeAsync(order, new Origin(source, device.Mtu, Send, replies.Read), recording, token);

        void Send(byte[] packet)
        {
            try
            {
                socket.SendTo(packet, new IPEndPoint(order.Target, 0));
            }
            catch (SocketException)
            {
                // The firewall of the host has dropped the probe. The recording shows that it has not left.
            }
        }
    }

    private async Task<SendResult> ProbeAsync(SendOrder order, Origin origin, Recording recording, CancellationToken token)
    {
        int mtu = Math.Min(origin.Mtu, MtuMax);
        await RepeatAsync(
            () =>
            {
                foreach (ProbeKind kind in Unanswered())
                {
                    origin.Send(recording.Probes.Build(kind, origin.Address, order.Target, order.Port, mtu));
                }
            },
            () => !Unanswered().Any(),
            token);
        return new SendResult(mtu, [.. Returned()]);

        IEnumerable<ProbeKind> Unanswered() => order.Kinds.Except(Returned().Select(echo => echo.Kind));

        IEnumerable<ProbeEcho> Returned() => origin.Received().Distinct()
            .Where(echo => echo.Signal != ProbeSignal.Request && echo.Destination.Equals(origin.Address))
            .Where(echo => echo.Signal != ProbeSignal.Answer || echo.Source.Equals(order.Target));
    }

    private async Task RepeatAsync(Action send, Func<bool> isAnswered, CancellationToken token)
    {
        for (int attempt = 0; attempt < Attempts; attempt++)
        {
            send();
            long sent = time.GetTimestamp();
            do
            {
                await Task.Delay(PollInterval, time, token);
                if (isAnswered())
                {
                    return;
                }
            }
            while (time.GetElapsedTime(sent) < AttemptLimit);
        }
    }

    private async Task<FrameInjector> InjectorAsync(RouteSocket route, LinkInfo device, CancellationToken token)
    {
        await home.Making.WaitAsync(token);
        try
        {
            return home.Run(() => FrameInjector.Open(route, device.Index));
        }
        finally
        {
            home.Making.Release();
        }
    }

    private (LinkInfo Device, IPAddress Source) RouteTo(IPAddress address, RouteSocket route)
    {
        RouteInfo? found = route.FindRoute(address);
        LinkInfo? device = found?.LinkIndex is null ? null : route.FindLink(found.LinkIndex.Value);
        return device is null || found!.PreferredSource is null
            ? throw Errors.Precondition($"node {self.Name} has no route to {address}", Remedy.Run($"ip route get {address}"))
            : (device, found.PreferredSource);
    }

    /// <summary>
    /// Returns the port of the guest's bridge that leads to the LAN. Other programs may have added TAP devices to the bridge.
    /// </summary>
    private LinkInfo UplinkOf(ProbedPort guest, RouteSocket route)
    {
        HashSet<string> guests = [.. catalog.Current.Current.View.Nics.Where(nic => nic.Node == self.Id).Select(nic => nic.Fact.Device)];
        int bridge = route.FindLink(guest.Device)?.Master ?? throw Gone(guest.Device);
        return route.DumpLinks(master: bridge).Where(port => !guests.Contains(port.Name) && port.Kind != "tun").MinBy(port => port.Index)
            ?? throw Errors.Precondition($"the bridge of the target has no uplink on node {self.Name}", Remedy.ListNetworksWide);
    }

    private RefusedException Gone(string device) =>
        Errors.Precondition($"node {self.Name} no longer has the device {device}", "the command can be repeated");
}
