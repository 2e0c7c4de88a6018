using System.Net;
using System.Net.Sockets;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Membership.Scale;

/// <summary>What a storm must not harm: a protected VM, and TCP connections between guests within one half of the cluster and between the halves.</summary>
internal sealed class Workload : IAsyncDisposable
{
    private const string Network = "work";
    private const string Vm = "protected";
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(200);

    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _talks = [];
    private readonly int[] _rounds = new int[2];
    private readonly LanNode _owner;
    private IReadOnlyList<int> _hypervisors = [];

    private Workload(LanNode owner) => _owner = owner;

    public static async Task<Workload> StartAsync(NodeLan lan, Fleet fleet)
    {
        (LanNode owner, LanNode near, LanNode far) = (lan.Nodes[1], lan.Nodes[2], lan.Nodes[^1]);
        (await owner.KctlAsync(["create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.99.0.1"], Timeout)).OrThrow();
        await Task.Delay(TimeSpan.FromSeconds(10));
        await fleet.CalmAsync();
        var workload = new Workload(owner);
        Guest client = await lan.AttachAsync(owner, Network, "client");
        foreach ((int i, LanNode node) in new[] { near, far }.Index())
        {
            (Socket asking, Socket answering) = await ConnectAsync(client, await lan.AttachAsync(node, Network, $"server{i}"));
            workload._talks.Add(workload.TalkAsync(i, asking, answering));
        }

        string image = BootSector.WriteImage(Path.Combine(lan.Directory, "guest.raw"));
        string[] machine = ["--image", image, "--cpus", "1", "--memory", "160M", "--disk", "64M", "--firmware", "bios"];
        (await owner.KctlAsync(["create", "vm", Vm, "--network", Network, .. machine, "--protect", "--copy-on", near.Name], Timeout)).OrThrow();
        await Until.SeenAsync(Timeout, "the VM is protected", async () => (await owner.VmAsync(Vm)).Copy is { IsComplete: true } ? null : "not yet");
        workload._hypervisors = await owner.HypervisorsAsync(Vm);
        await fleet.CalmAsync();
        return workload;
    }

    /// <summary>Counts the connections that carry no further data. TCP may take a minute to try again after a split.</summary>
    public async Task<int> EndedConnectionsAsync()
    {
        int[] before = [.. _rounds];
        for (TimeSpan waited = default; waited < Timeout && Silent() > 0 && !_talks.Exists(t => t.IsCompleted); waited += Pace)
        {
            await Task.Delay(Pace);
        }

        return Silent();

        int Silent() => before.Where((rounds, i) => Volatile.Read(ref _rounds[i]) == rounds).Count();
    }

    /// <summary>Returns true unless the VM still runs in its first hypervisor.</summary>
    public async Task<bool> HasFailedOverAsync() =>
        await _owner.VmAsync(Vm) is not { Summary.State: "Running" } || !_hypervisors.SequenceEqual(await _owner.HypervisorsAsync(Vm));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_talks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private static async Task<(Socket Asking, Socket Answering)> ConnectAsync(Guest client, Guest server)
    {
        using Socket listener = Open(server);
        listener.Bind(new IPEndPoint(IPAddress.Parse(server.Address), 0));
        listener.Listen();
        Socket asking = Open(client);
        await asking.ConnectAsync(listener.LocalEndPoint!);
        return (asking, await listener.AcceptAsync());

        static Socket Open(Guest guest) => Netns.Run(guest.Namespace, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
    }

    private async Task TalkAsync(int number, Socket asking, Socket answering)
    {
        using (asking)
        using (answering)
        {
            Memory<byte> data = new byte[1];
            while (await PassAsync(asking, answering, data) && await PassAsync(answering, asking, data))
            {
                Interlocked.Increment(ref _rounds[number]);
                await Task.Delay(Pace, _stop.Token);
            }
        }
    }

    private async Task<bool> PassAsync(Socket from, Socket to, Memory<byte> data) =>
        await from.SendAsync(data, _stop.Token) > 0 && await to.ReceiveAsync(data, _stop.Token) > 0;
}
