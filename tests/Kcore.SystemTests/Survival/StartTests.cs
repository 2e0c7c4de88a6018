using System.Net;
using System.Net.Sockets;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Survival;

/// <summary>Errors and signals while the daemon is still starting.</summary>
public sealed class StartTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Fact]
    public Task A_port_that_is_in_use_is_named_with_the_program_that_has_it() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        using Socket other = Netns.Run(node.Namespace, () =>
        {
            Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(IPAddress.Any, 7946));
            socket.Listen();
            return socket;
        });

        node.Start();
        await node.EndsWithAsync(1);

        string log = await File.ReadAllTextAsync(node.LogPath);
        Assert.Contains("TCP 7946 is in use by", log, StringComparison.Ordinal);
    });

    [Fact]
    public Task A_daemon_that_is_stopped_while_it_starts_ends_without_an_error() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        for (int wait = 0; wait <= 100; wait += 10)
        {
            File.Delete(node.LogPath);
            node.Start();
            await Until.SeenAsync(Timeout, "the daemon starts", async () =>
                File.Exists(node.LogPath) && (await File.ReadAllTextAsync(node.LogPath)).Contains("starting: node", StringComparison.Ordinal) ? null : "not yet");
            await Task.Delay(wait);
            int exitCode = await node.TerminateAsync();
            Assert.True(exitCode == 0, $"exit code {exitCode} after {wait} ms:\n{await File.ReadAllTextAsync(node.LogPath)}");
        }
    });
}
