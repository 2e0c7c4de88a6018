using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Lab;

/// <summary>One LAN of three nodes in one cluster, shared by tests that restore its state.</summary>
public sealed class ThreeNodes : SharedFixture
{
    public const string Name = "three nodes";

    private NodeLan? _lan;
    private int _subnet = 100;

    public NodeLan Lan => _lan ?? throw new InvalidOperationException("ReadyAsync comes first");

    public LanNode A => Lan.Nodes[0];

    public LanNode B => Lan.Nodes[1];

    public LanNode C => Lan.Nodes[2];

    /// <summary>Must be the first call of every test. Ends the network faults of the previous one, and starts the daemons that it has stopped.</summary>
    public async Task ReadyAsync()
    {
        Requires.Kernel();
        await RenewAsync();
        await Lan.HealAsync();
        foreach (LanNode node in Lan.Nodes)
        {
            node.Resume();
            if (node is { IsRunning: true, Settings.LocksTables: false })
            {
                await node.TerminateAsync();
            }

            if (!node.IsRunning)
            {
                node.Start(new DaemonSettings { Mdns = true });
            }
        }

        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromSeconds(60));
        if ((await A.KctlAsync("get", "networks", "-o", "name")).OrThrow().Stdout is { Length: > 0 } left)
        {
            await Console.Error.WriteLineAsync($"The shared nodes are replaced, because a test has left networks: {left}");
            await DisposeAsync();
            await CreateAsync();
            await ReadyAsync();
            return;
        }

        // A node may still be removing devices that the previous test deleted. Wait, because some tests compare the state of a node before and after.
        foreach (LanNode node in Lan.Nodes)
        {
            await Until.SeenAsync($"nothing is left to do on {node.Name}", async () =>
                await node.KctlAsync("plan") is { ExitCode: not 0 } plan ? plan.ToString() : null);
        }
    }

    /// <summary>Returns the first three numbers of a /24 subnet that no other test uses.</summary>
    public string NextSubnet() => $"10.{_subnet++}.0";

    public override Task ThrowIfCrashedAsync()
    {
        _lan?.ThrowIfCrashed();
        return Task.CompletedTask;
    }

    public override async ValueTask DisposeAsync()
    {
        await using NodeLan? ended = _lan;
        _lan = null;
    }

    protected override async Task CreateAsync() => _lan = await NodeLan.CreateAsync(3);
}

[CollectionDefinition(ThreeNodes.Name)]
public sealed class ThreeNodesDefinition : ICollectionFixture<ThreeNodes>;
