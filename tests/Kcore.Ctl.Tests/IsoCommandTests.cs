using System.Net;
using System.Net.WebSockets;
using System.Text;
using Kcore.Client;
using Kcore.Ctl.Ui;
using Kcore.TestKit;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Installation from an ISO file, the CD drives of a VM, and its screen.</summary>
public sealed class IsoCommandTests
{
    private const string Sha256 = "0123456789012345678901234567890123456789012345678901234567890123";

    private static readonly string _pulled = Chunk($$$"""{"image":{"name":"drivers.iso","sha256":"{{{Sha256}}}","state":"Ready","sizeBytes":5,"source":"/srv/drivers.iso","node":"node-a"}}""");

    [Fact]
    public void A_VM_is_created_with_an_ISO_file_and_one_for_drivers()
    {
        using var daemon = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        Assert.Equal(ExitCode.Done, Kctl.Run(
            daemon.Path, "create", "vm", "win", "--iso", "https://example.org/w.iso", "--iso-sha256", Sha256, "--iso", "/srv/drivers.iso", "--os", "windows", "--disk", "60G",
            "--boot", "iso", "--firmware", "uefi").Code);
        Assert.Equal(
            $$"""{"name":"win","storageSizeBytes":64424509440,"isos":[{"image":"https://example.org/w.iso","sha256":"{{Sha256}}"},{"image":"/srv/drivers.iso"}],"os":"windows","boot":"iso","firmware":"uefi"}""",
            daemon.LastBody);
        Assert.Contains("--iso", Kctl.Run(daemon.Path, "create", "vm", "win").Error, StringComparison.Ordinal);
    }

    [Fact]
    public void An_ISO_file_is_downloaded_to_the_node_of_the_VM_before_it_is_inserted()
    {
        using var daemon = new FakeDaemon(line => line.StartsWith("POST /v1/images", StringComparison.Ordinal) ? Chunked(_pulled) : Reply(line.StartsWith("GET", StringComparison.Ordinal) ? Samples.VmDetail : Samples.VmReceipt("updated")));
        (ExitCode code, _, string error) = Kctl.Run(daemon.Path, "set", "vm", "web-01", "--iso", "/srv/drivers.iso");
        Assert.Equal((ExitCode.Done, ""), (code, error));
        Assert.Equal(["GET /v1/vms/web-01", "POST /v1/images", "PATCH /v1/vms/web-01"], daemon.Requests);
        Assert.Equal($$"""{"isos":[{"image":"/srv/drivers.iso","sha256":"{{Sha256}}"}]}""", daemon.LastBody);

        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "set", "vm", "web-01", "--eject").Code);
        Assert.Equal("""{"isos":[]}""", daemon.LastBody);
        Assert.Equal(ExitCode.Usage, Kctl.Run(daemon.Path, "set", "vm", "web-01", "--eject", "--iso", "x").Code);
    }

    [Fact]
    public void The_copy_of_a_VM_gets_the_ISO_file_that_was_given()
    {
        string original = Samples.VmDetail.Replace("[]}", """[],"spec":{"name":"web-01","disks":[{"image":"debian-12"}]}}""", StringComparison.Ordinal);
        using var daemon = new FakeDaemon(line =>
            line.StartsWith("GET", StringComparison.Ordinal) ? Reply(original) : Reply(Samples.Problem("AlreadyExists"), 409));
        string[] command = ["create", "vm", "copy", "--from", "web-01", "--iso", "/srv/rescue.iso", "--boot", "iso", "--target-node", "node-b"];
        Assert.Equal(ExitCode.Refused, Kctl.Run(daemon.Path, command).Code);
        Assert.Equal("POST /v1/vms/web-01/copy", daemon.Requests[^1]);
        Assert.Contains(""","isos":[{"image":"/srv/rescue.iso"}],"boot":"iso"}""", daemon.LastBody, StringComparison.Ordinal);
    }

    [Fact]
    public void The_VM_of_a_cloud_image_has_no_screen()
    {
        (ExitCode code, _, string error) = Kctl.Against(_ => Reply(Samples.VmDetail), "console", "vm", "web-01", "--graphical");
        Assert.Equal(ExitCode.Refused, code);
        Assert.Contains("Next: kctl console vm web-01\n", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_page_gets_the_screen_through_a_web_socket()
    {
        using var daemon = new FakeDaemon(_ => Encoding.UTF8.GetBytes("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: kcore-screen\r\n\r\nRFB 003.008\n")) { HoldOpen = true };
        using var server = UiServer.Start(TestPorts.Reserve(), new SocketEndpoint(daemon.Path), UiSecrets.New(), "#/screen/win");
        using CancellationTokenSource end = new();
        Task running = server.RunAsync(end.Token);
        CookieContainer cookies = new();
        using (var client = new HttpClient(new SocketsHttpHandler { CookieContainer = cookies, UseProxy = false }))
        {
            Assert.Contains($"url={server.Access.Root}#/screen/win\"", await client.GetStringAsync(server.Access.Address), StringComparison.Ordinal);
        }

        using ClientWebSocket page = new();
        page.Options.Cookies = cookies;
        page.Options.Proxy = null;
        page.Options.SetRequestHeader("Origin", server.Access.Origin);
        await page.ConnectAsync(new Uri($"{server.Access.Origin.Replace("http", "ws", StringComparison.Ordinal)}{server.Access.Root}screen/win"), default);
        byte[] greeting = new byte[100];
        WebSocketReceiveResult received = await page.ReceiveAsync(greeting, default);
        Assert.Equal(("RFB 003.008\n", WebSocketMessageType.Binary), (Encoding.UTF8.GetString(greeting, 0, received.Count), received.MessageType));
        Assert.Equal(["GET /v1/vms/win/screen"], daemon.Requests);
        await end.CancelAsync();
        await running;
    }

    private static string Chunk(string line) => line + "\n";
}
