using System.Net;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Programs;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Cluster;

/// <summary>A node that changes its cluster or is reset binds its ports again, while other loops start programs.</summary>
[Collection(nameof(Alone))]
public sealed class PortReleaseTests
{
    private readonly IPEndPoint _endpoint = TestPorts.ReserveOnLoopback();
    private readonly TimeProvider _time = TimeProvider.System;

    [Fact]
    public Task The_port_for_datagrams_is_free_as_soon_as_it_is_closed() => RepeatWhileProgramsStartAsync(async () =>
    {
        using KeyRing ring = new(new ClusterSecret(new byte[ClusterSecret.Size]));
        using SealedSocket socket = new(_endpoint.Port, new NodeId(1), 1, ring, new(1, 1), new PeerKeys(), _time, 0, NullLogger.Instance);
        await Task.Delay(1);
    });

    [Fact]
    public Task The_port_for_streams_is_free_as_soon_as_its_listener_has_ended() => RepeatWhileProgramsStartAsync(async () =>
    {
        using CancellationTokenSource stop = new(1);
        PeerListener listener = new(_endpoint, null!, new Dictionary<StreamKind, StreamHandler>(), _time, NullLogger.Instance);
        await listener.RunAsync(stop.Token);
    });

    [Fact]
    public void A_holder_of_the_lock_that_hangs_does_not_keep_a_port_open() => ForkLock.Hold(() =>
    {
        Thread closing = new(() => ForkLock.Hold(() => true));
        closing.Start();
        Assert.True(closing.Join(Until.Timeout));
    });

    private static async Task RepeatWhileProgramsStartAsync(Func<Task> bindAndClose)
    {
        Task starts = Parallel.ForAsync(0, 200, async (_, _) => await Command.OutputAsync("true"));
        while (!starts.IsCompleted)
        {
            Assert.Null(await Record.ExceptionAsync(bindAndClose));
        }

        await starts;
    }
}
