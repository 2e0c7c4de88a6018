using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>A guest that answers on some ports with what it receives.</summary>
internal sealed class LabGuest : IDisposable
{
    public const int Postgres = 5432, Ssh = 22, Dns = 53;

    private readonly string _ns;
    private readonly ConcurrentBag<Socket> _open = [];

    public LabGuest(string ns)
    {
        _ns = ns;
        foreach ((int port, IPAddress any) in (ReadOnlySpan<(int, IPAddress)>)[(Postgres, IPAddress.Any), (Ssh, IPAddress.Any), (Ssh, IPAddress.IPv6Any)])
        {
            Socket listener = Open(ProtocolType.Tcp, any.AddressFamily);
            listener.Bind(new IPEndPoint(any, port));
            listener.Listen();
            _ = AcceptAsync(listener);
        }

        foreach (IPAddress any in (IPAddress[])[IPAddress.Any, IPAddress.IPv6Any])
        {
            Socket service = Open(ProtocolType.Udp, any.AddressFamily);
            service.Bind(new IPEndPoint(any, Dns));
            _ = AnswerAsync(service);
        }
    }

    public IPAddress Address => IPAddress.Parse(KernelLab.Ip(_ns, "-4 -o addr show dev eth0").Split("inet ")[1].Split('/')[0]);

    public Socket Open(ProtocolType protocol, AddressFamily family = AddressFamily.InterNetwork)
    {
        Socket socket = NetworkNamespace.Named(_ns).Run(() => new Socket(family, protocol == ProtocolType.Tcp ? SocketType.Stream : SocketType.Dgram, protocol));
        _open.Add(socket);
        return socket;
    }

    /// <summary>The addresses of all clients that have connected.</summary>
    public ConcurrentQueue<IPAddress> Clients { get; } = [];

    public Task<Socket> ConnectAsync(int host, int port) => ConnectAsync(Intents.Guest(host), port);

    public async Task<Socket> ConnectAsync(IPAddress address, int port)
    {
        Socket socket = Open(ProtocolType.Tcp, address.AddressFamily);
        await socket.ConnectAsync(address, port).WaitAsync(TimeSpan.FromMinutes(1));
        await TalkAsync(socket);
        return socket;
    }

    public async Task ReachesAsync(int host, int port) => (await ConnectAsync(host, port)).Dispose();

    /// <summary>Sends a UDP packet until the answer arrives.</summary>
    public Task AsksAsync(int host, byte[] question) => AsksAsync(Intents.Guest(host), question);

    /// <inheritdoc cref="AsksAsync(int, byte[])"/>
    public async Task AsksAsync(IPAddress address, byte[] question)
    {
        Socket socket = Open(ProtocolType.Udp, address.AddressFamily);
        await KernelLab.UntilAsync(
            () =>
            {
                socket.SendTo(question, new IPEndPoint(address, Dns));
                return socket.Poll(TimeSpan.FromMilliseconds(200), SelectMode.SelectRead);
            },
            "an answer");
        Assert.Equal(question.Length, socket.Receive(new byte[9000]));
    }

    public static async Task TalkAsync(Socket socket)
    {
        byte[] answer = new byte[5];
        await socket.SendAsync("hello"u8.ToArray());
        Assert.Equal(5, await socket.ReceiveAsync(answer).WaitAsync(TimeSpan.FromMinutes(1)));
    }

    public void Dispose() => Array.ForEach([.. _open], s => s.Dispose());

    private async Task AcceptAsync(Socket listener)
    {
        try
        {
            while (true)
            {
                Socket client = await listener.AcceptAsync();
                Clients.Enqueue(((IPEndPoint)client.RemoteEndPoint!).Address);
                _open.Add(client);
                _ = EchoAsync(client);
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The test is over.
        }
    }

    private static async Task EchoAsync(Socket client)
    {
        byte[] buffer = new byte[100];
        try
        {
            while (await client.ReceiveAsync(buffer) is > 0 and var count)
            {
                await client.SendAsync(buffer.AsMemory(0, count));
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The test is over.
        }
    }

    private static async Task AnswerAsync(Socket service)
    {
        byte[] buffer = new byte[9000];
        try
        {
            while (true)
            {
                SocketReceiveFromResult question = await service.ReceiveFromAsync(buffer, service.LocalEndPoint!);
                await service.SendToAsync(buffer.AsMemory(0, question.ReceivedBytes), question.RemoteEndPoint);
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The test is over.
        }
    }
}
