using System.Net.Sockets;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Tests;

public sealed class KcoreClientTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kctl");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void A_request_that_is_refused_before_it_was_read_completely_fails_with_the_reason()
    {
        string path = Path.Combine(_directory.FullName, "s");
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(path));
        listener.Listen();
        var server = new Thread(() =>
        {
            using Socket client = listener.Accept();
            client.Receive(new byte[100]);
            client.Send(FakeDaemon.Reply("""{"code":"InvalidArgument","message":"the request is larger than 256 KiB","details":[]}""", 400));
        });
        server.Start();

        var request = new CreateNetworkRequest { Name = new string('a', 8 << 20) };
        ProblemException refused = Assert.Throws<ProblemException>(() => ClientOf(path).CreateNetwork(request));
        server.Join();
        Assert.Equal("the request is larger than 256 KiB", refused.Problem.Message);
    }

    [Fact]
    public void A_change_is_not_repeated_if_the_daemon_closes_the_connection()
    {
        using var daemon = new FakeDaemon(_ => []);
        KcoreClient client = ClientOf(daemon.Path);

        Assert.Equal(ExitCode.NotReachable, Assert.Throws<ProblemException>(() => client.StartVm("web-01")).ExitCode);
        Assert.Equal(ExitCode.NotReachable, Assert.Throws<ProblemException>(() => client.DeleteVm("web-01")).ExitCode);
        Assert.Equal(["POST /v1/vms/web-01/start", "DELETE /v1/vms/web-01"], daemon.Requests);
    }

    [Fact]
    public void A_change_that_times_out_says_that_it_may_have_been_made()
    {
        using var daemon = new FakeDaemon(_ => []) { HoldOpen = true };
        ProblemException failure = Assert.Throws<ProblemException>(() => ClientOf(daemon.Path).Within(TimeSpan.FromMilliseconds(100)).StartVm("web-01"));

        Assert.Equal(ExitCode.NotReachable, failure.ExitCode);
        Assert.Contains(failure.Problem.Details, detail => detail.Contains("may have been made", StringComparison.Ordinal));
    }

    [Fact]
    public void An_upgrade_keeps_the_bytes_that_arrive_with_its_header()
    {
        using var daemon = new FakeDaemon(_ => "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\nlogin: "u8.ToArray());
        using var received = new MemoryStream();
        ClientOf(daemon.Path).OpenConsole("web-01", console => console.CopyTo(received));

        Assert.Equal("login: "u8.ToArray(), received.ToArray());
    }

    [Fact]
    public void A_refused_upgrade_fails_with_the_reason()
    {
        using var daemon = new FakeDaemon(_ => FakeDaemon.Reply("""{"code":"NotFound","message":"no such VM","details":[]}""", 404));
        ProblemException failure = Assert.Throws<ProblemException>(() => ClientOf(daemon.Path).OpenConsole("web-01", _ => Assert.Fail("upgraded")));

        Assert.Equal((ExitCode.NotFound, "no such VM"), (failure.ExitCode, failure.Message));
    }

    private static KcoreClient ClientOf(string socket) => new(new SocketEndpoint(socket), CancellationToken.None);
}
