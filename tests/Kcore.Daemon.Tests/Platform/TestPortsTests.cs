using System.Net.Sockets;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Platform;

public sealed class TestPortsTests
{
    [Fact]
    public Task Reserved_ports_can_be_bound_while_other_tests_start_programs() => Parallel.ForAsync(0, 50, async (_, _) =>
    {
        for (int i = 0; i < 10; i++)
        {
            using var server = new TcpListener(TestPorts.ReserveOnLoopback());
            server.Start();
        }

        await Command.OutputAsync("true");
    });
}
