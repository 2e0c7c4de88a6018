using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.Daemon.Tests.Vms.Images;
using Kcore.Daemon.Vms.Images;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;
using Serilog.Events;
using Serilog.Formatting.Display;

namespace Kcore.Daemon.Tests.Api.Access;

/// <summary>The credentials of URLs, on each way to a reader.</summary>
public sealed class ShownUrlTests
{
    private const string Secret = "hunter2", Url = $"https://me:{Secret}@127.0.0.1:1/a.raw?sig={Secret}";
    private const string Shown = "https://127.0.0.1:1/a.raw";

    [Theory]
    [InlineData("proxy 'http://our office:1 b@c@proxy:3128/' failed", "proxy 'http://proxy:3128/' failed")]
    [InlineData("rest:https://me:a/b?c@far/kcore", "rest:https://far/kcore")]
    [InlineData("smb://me@nas/a or smb://me:1234@nas/a", "smb://me@nas/a or smb://nas/a")]
    [InlineData("sftp://me:1234@far//srv", "sftp://far//srv")]
    [InlineData("HTTPS://token@[::1]:8/my disk.raw?a=b", "HTTPS://[::1]:8/my disk.raw")]
    [InlineData("https://a?to=https://b/&sig=x@y, then\nsocks5://u:p@c", "https://a, then\nsocks5://c")]
    [InlineData("ssh://root@node-a:2222 or sftp://me@far//srv", null)]
    [InlineData("https://a:8443/login#code, https://b/c@d, https://[::1] or https://e: is web@node-a down?", null)]
    public void Only_user_info_and_queries_are_removed(string text, string? shown) => Assert.Equal(shown ?? text, ShownUrl.Of(text));

    [Fact]
    public void No_character_of_a_credential_ends_it_early()
    {
        var random = new Random(1);
        for (int i = 0; i < 5000; i++)
        {
            string url = $"https://{Part("")}:{Part(":@")}@far:8/a?{Part(":@/?")}=x";
            Assert.Equal((url, "('https://far:8/a') failed"), (url, ShownUrl.Of($"('{url}') failed")));
        }

        string Part(string more) => random.GetString($"aZ09-._~%!$&'()*+,;={more}", random.Next(6));
    }

    [Fact]
    public void The_log_findings_and_the_errors_of_clients_have_no_credentials()
    {
        using var log = new StringWriter(CultureInfo.InvariantCulture);
        new TextWithoutCredentials(new MessageTemplateTextFormatter("{Exception}", CultureInfo.InvariantCulture))
            .Format(new LogEvent(default, LogEventLevel.Error, new IOException(Url), MessageTemplate.Empty, []), log);
        ProblemException error = ProblemException.Invalid(Url, null, Url);

        Assert.Equal($"System.IO.IOException: {Shown}\n", log.ToString());
        Assert.Equal(Shown, new Finding(new("images", "test"), Severity.Warning, Url).Text);
        Assert.Equal((Shown, Shown, Shown), (error.Message, error.Problem.Message, error.Problem.Details[0]));
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_proxy_that_refuses_is_named_without_its_login()
    {
        using var proxy = new TcpListener(IPAddress.Loopback, 0);
        proxy.Start();
        using var transport = new SocketsHttpHandler { Proxy = new WebProxy($"http://office:my%20{Secret}@{proxy.LocalEndpoint}") };
        Task<Problem> refusal =
            Refusals.RefusedAsync(new ImageDownload(transport, TimeProvider.System, new Random(1)).ReadAsync(new Uri(Url), 1, default));
        while (await Task.WhenAny(refusal, proxy.AcceptSocketAsync()) is Task<Socket> accepted)
        {
            using Socket client = await accepted;
            await client.ReceiveAsync(new byte[4096]);
            await client.SendAsync("HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"u8.ToArray());
        }

        Assert.Contains($"http://{proxy.LocalEndpoint} refuses", (await refusal).Message, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, (await refusal).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_spec_for_an_admin_has_the_whole_URL_and_each_role_can_apply_what_it_reads()
    {
        const string UserData = "#cloud-config\nfinal_message: https://example.invalid/?a=b\n";
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient root = new(bench.Socket), shop = await root.CreateAsync("shop", "operator", "shop-*");
        await File.WriteAllTextAsync(bench.PathOf("user-data"), UserData);

        // The cache has this digest, so the URL needs no server.
        string sha256 = (await bench.RunAsync($"pull image {bench.Image} -o json")).Read(ApiJson.Default.ImageInfo).Sha256;
        List<string> texts = [(await bench.RunAsync($"pull image {Url} --sha256 {sha256}")).Stdout];
        await bench.RunAsync($"{VmBench.CreateWords("shop-1", "a.raw")} --disk 16M --stopped");
        await bench.RunAsync(
            $"{VmBench.CreateWords("shop-2", Url)} --disk 16M --stopped --image-sha256 {sha256} --user-data {bench.PathOf("user-data")}");
        bench.Services.GetRequiredService<EventLog>().Add(EventTypes.ImagePulled, Url, details: [("source", Url)]);
        texts.Add((await root.SendAsync($"POST /v1/images {{'image':'{Url}'}}")).Text);
        texts.Add((await root.SendAsync($"POST /v1/images {{'image':'https://me:{Secret}#@127.0.0.1:1/a.raw'}}")).Text);
        Assert.Contains("%23", texts[^1], StringComparison.Ordinal);
        texts.Add((await bench.TryAsync($"delete image {Url}")).Stderr);
        texts.Add((await shop.SendAsync("GET /v1/vms/shop-2")).Text);
        texts.Add((await bench.RunAsync("describe vm shop-2")).Stdout);
        foreach (string path in (string[])["images", "vms/shop-1", "events", "tasks"])
        {
            texts.Add((await root.SendAsync($"GET /v1/{path}")).Text);
        }

        Assert.All(texts, text => Assert.Contains("a.raw", text, StringComparison.Ordinal));
        Assert.All(texts, text => Assert.DoesNotContain(Secret, text, StringComparison.Ordinal));
        foreach ((TokenClient client, string url) in ((TokenClient, string)[])[(shop, Shown), (root, Url)])
        {
            JsonNode spec = (await client.SendAsync("GET /v1/vms/shop-2")).Json["spec"]!;
            Assert.Equal((url, UserData), ((string?)spec["disks"]![0]!["image"], (string?)spec["userData"]));
            RawAnswer applied = await client.SendAsync($"POST /v1/vms?update=true {spec.ToJsonString()}");
            Assert.True(applied.Text.Contains("\"unchanged\"", StringComparison.Ordinal), applied.Text);
        }
    }
}
