using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Tests.Packet;

public sealed class SharedPortSocketTests
{
    private const ushort Port = 51820, OtherPort = 4000;
    private const byte Mark = 0x4b;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("::1")]
    public void The_socket_gets_only_marked_datagrams_of_its_port_and_the_owner_of_the_port_gets_all(string loopback)
    {
        var address = IPAddress.Parse(loopback);
        using KernelSandbox box = OpenSandbox(address);
        using Socket owner = Bind(box, new IPEndPoint(address, Port)), peer = Bind(box, new IPEndPoint(address, OtherPort));
        using SharedPortSocket shared = box.Namespace.Run(() => SharedPortSocket.Open(address.AddressFamily, Port, Mark));
        Assert.Null(shared.Receive());

        peer.SendTo([Mark, 1], new IPEndPoint(address, OtherPort));
        peer.SendTo([4, 2], owner.LocalEndPoint!);
        peer.SendTo([], owner.LocalEndPoint!);
        peer.SendTo([Mark, 3], owner.LocalEndPoint!);

        Assert.True(shared.Socket.Poll(Timeout, SelectMode.SelectRead));
        SharedDatagram datagram = shared.Receive()!.Value;
        Assert.Equal([Mark, 3], datagram.Payload.ToArray());
        Assert.Equal(peer.LocalEndPoint, datagram.Source);
        Assert.Equal(address, datagram.Destination);
        Assert.Null(shared.Receive());
        Assert.Equal([4, 2], Receive(owner).Payload);
        Assert.Empty(Receive(owner).Payload);
        Assert.Equal([Mark, 3], Receive(owner).Payload);
    }

    [Theory]
    [InlineData("127.0.0.1", null)]
    [InlineData("127.0.0.1", "127.0.0.7")]
    [InlineData("::1", null)]
    [InlineData("::1", "2001:db8::7")]
    public void A_datagram_leaves_from_the_shared_port(string loopback, string? from)
    {
        var address = IPAddress.Parse(loopback);
        using KernelSandbox box = OpenSandbox(address);
        if (address.Equals(IPAddress.IPv6Loopback))
        {
            // Otherwise the kernel accepts only an address of the host as source.
            box.Namespace.Run(() => File.WriteAllText("/proc/sys/net/ipv6/ip_nonlocal_bind", "1"));
        }

        using Socket owner = Bind(box, new IPEndPoint(address, Port)), peer = Bind(box, new IPEndPoint(address, OtherPort));
        using SharedPortSocket shared = box.Namespace.Run(() => SharedPortSocket.Open(address.AddressFamily, Port, Mark));

        shared.Send(new IPEndPoint(address, OtherPort), from is null ? null : IPAddress.Parse(from), [Mark, 1, 2]);

        (byte[] payload, EndPoint source) = Receive(peer);
        Assert.Equal([Mark, 1, 2], payload);
        Assert.Equal(new IPEndPoint(IPAddress.Parse(from ?? loopback), Port), source);
    }

    private static KernelSandbox OpenSandbox(IPAddress address)
    {
        Assert.SkipWhen(address.AddressFamily == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6, "this kernel has no IPv6");
        KernelSandbox box = KernelSandbox.Open();
        box.Do(batch => batch.ChangeLink(box.Socket.FindLink("lo")!.Index, new LinkChange { Up = true }));
        return box;
    }

    private static Socket Bind(KernelSandbox box, IPEndPoint endpoint)
    {
        Socket socket = box.Namespace.Run(() => new Socket(endpoint.AddressFamily, SocketType.Dgram, ProtocolType.Udp));
        socket.ReceiveTimeout = (int)Timeout.TotalMilliseconds;
        socket.Bind(endpoint);
        return socket;
    }

    private static (byte[] Payload, EndPoint Source) Receive(Socket socket)
    {
        byte[] buffer = new byte[64];
        EndPoint source = socket.LocalEndPoint!;
        int length = socket.ReceiveFrom(buffer, ref source);
        return (buffer[..length], source);
    }
}
