using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Api.Web;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Ui;

/// <summary>The page and the API over HTTPS, with a daemon and its web process in a namespace.</summary>
public sealed class HttpsTests(ITestOutputHelper output)
{
    private const int Port = 8443;

    private LanNode _node = null!;
    private string _pin = "";

    [Fact]
    public Task A_user_logs_in_and_has_console_and_screen_until_the_user_is_deleted() => OwnLan.OnAsync(1, output, async lan =>
    {
        Chromium.Require();
        RequiresVms.Hypervisor();
        await StartAsync(lan, VmNodes.BiosSettings with { DefaultNetwork = true });
        await TestVm.CreateAsync(_node, "web", "default", BootSector.WriteImage(Path.Combine(lan.Directory, "sector.raw")), "--os", "linux");

        await using Browser page = await Browser.OpenInAsync(lan, (await CreateAsync("user", "operator")).Link!);
        await SetPasswordAsync("operator-user");
        await page.GoAsync("screen/web");
        await page.SeesScreenAsync();
        await page.GoAsync("console/web");
        await page.SeesAsync(TestVm.ReadyLine);
        page.AssertNoErrors();
        string token = (string)page.Run("return localStorage.getItem('kcore-token')")!;
        Assert.Contains(TestVm.ReadyLine, (await RemoteAsync(token, _pin, "console", "vm", "web")).OrThrow().Stdout, StringComparison.Ordinal);

        // The page closes its streams when it learns of the deletion. This client does not.
        using StreamReader console = await SendAsync("GET /console/web", WebSocket(token));
        Assert.Equal("HTTP/1.1 101 Switching Protocols", await console.ReadLineAsync());
        await Until.SeenAsync("the console is connected", async () =>
            await console.ReadLineAsync() is var line && line!.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : line);
        await KctlAsync("delete", "user", "operator-user");
        await EndAsync(console);
        await page.SeesAsync("Your login has expired or was revoked.");

        string link = (await CreateAsync("user", "viewer")).Link!;
        await page.VisitAsync(link);
        await SetPasswordAsync("viewer-user");
        await page.GoAsync("vms/web");
        await page.MissesAsync("Shut down");
        await page.PressAsync($"viewer-user via {_node.Name}: account", "Log out");
        await page.SeesAsync("Log in", "h1");
        await page.VisitAsync(link);
        await page.SeesAsync("The link did not work");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(page, "login"));
        Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "login"));

        // Browsers let every site open a WebSocket, so the server must refuse it.
        token = (await CreateAsync("token", "admin")).Token!;
        string opens = $"return new Promise(done => Object.assign(new WebSocket('wss://{_node.Address}:{Port}/console/web', ['kcore', '{token}']), "
            + "{ onopen: () => done('open'), onerror: () => done('refused') }))";
        Assert.Equal("open", page.Run(opens));
        string otherSite = Path.Combine(lan.Directory, "other.html");
        await File.WriteAllTextAsync(otherSite, "<!doctype html><title>Other</title>");
        await page.Driver.Navigate().GoToUrlAsync($"file://{otherSite}");
        Assert.Equal("refused", page.Run(opens));
        Assert.Contains(page.Errors(), error => error.Contains("response code: 403", StringComparison.Ordinal));
        (await RemoteAsync(token, _pin, "delete", "vm", "web", "--force")).OrThrow();

        async Task SetPasswordAsync(string user)
        {
            await page.FillAsync(("password", WebCluster.Password));
            await page.PressAsync("Set password");
            await page.SeesAsync(user, ".sidebar");
        }
    });

    [Fact]
    public Task Both_processes_collect_their_garbage_on_SIGUSR1_and_keep_serving() => OwnLan.OnAsync(1, output, async lan =>
    {
        await StartAsync(lan, new DaemonSettings());
        int web = Assert.Single(await WebProcessesAsync());

        await Garbage.CollectAsync($"{_node.Pid}", _node.LogPath);
        await Garbage.CollectAsync($"{web}", _node.WebLogPath);

        Assert.Equal(401, await StatusAsync("GET /v1/vms", ""));
        Assert.Equal([web], await WebProcessesAsync());
    });

    [Fact]
    public Task The_port_needs_a_token_withstands_bad_clients_and_follows_its_settings() => OwnLan.OnAsync(1, output, async lan =>
    {
        await StartAsync(lan, new DaemonSettings());
        string token = (await CreateAsync("token", "admin")).Token!;
        (await RemoteAsync(token, _pin, "create", "token", "second", "--role", "viewer")).OrThrow();
        Assert.Contains("does not match KCORE_PIN", (await RemoteAsync(token, "sha256//other", "get", "vms")).Stderr, StringComparison.Ordinal);
        Assert.Contains("does not trust", (await RemoteAsync(token, "", "get", "vms")).Stderr, StringComparison.Ordinal);

        string large = $"{{\"https\":\"8443\"{new string(' ', 5000)}}}";
        string change = $"Authorization: Bearer {token}\r\nContent-Type: application/json\r\nContent-Length: {large.Length}\r\n";
        Assert.Equal(200, await StatusAsync("POST /v1/cluster/settings", change, large));
        Assert.Equal(403, await StatusAsync("POST /v1/cluster/settings", change + "Origin: https://other.example\r\n", large));
        await RefusesBadClientsAsync();

        // The user's certificate replaces that of the cluster. A process that has ended is started again.
        string own = Path.Combine(_node.Directory, "https.pem");
        int process = Assert.Single(await WebProcessesAsync());
        await NewCertificateAsync(own);
        await Command.RunAsync("sh", ["-c", $"kill {process}"]);
        await Until.SeenAsync("the node uses the file", async () =>
            (await _node.ClusterAsync()).Https is var now && now?.Certificate == own ? null : $"{now}");
        using var certificate = X509Certificate2.CreateFromPemFile(own);
        _pin = CertificatePin.Of(certificate);
        Assert.Equal(200, await StatusAsync("GET /v1/vms", $"Authorization: Bearer {token}\r\n"));

        await KctlAsync("set", "cluster", "--https", "OFF");
        Assert.Empty(await WebProcessesAsync());
        Assert.False(Directory.Exists(WebDirectory.Beside(_node.Socket).Root));
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task Behind_the_nginx_of_the_manual_events_arrive_and_a_new_certificate_ends_no_connection() => OwnLan.OnAsync(1, output, async lan =>
    {
        string nginx = Path.Combine(Repository.Root, "out/tools/nginx"), folder = lan.Directory, url = "https://127.0.0.1:4443";
        Assert.SkipUnless(File.Exists(nginx), "needs out/tools/nginx, which ./dev test long extracts");
        await StartAsync(lan, new DaemonSettings());
        string own = Path.Combine(_node.Directory, "https.pem"), proxy = await NewCertificateAsync(Path.Combine(folder, "proxy.pem"));
        string block = Repository.Read("docs/reference/https.md").Split("```nginx\n")[1].Split("```")[0]
            .Replace("listen 443", "listen 4443", StringComparison.Ordinal)
            .Replace("/etc/nginx/kcore.pem", proxy, StringComparison.Ordinal)
            .Replace("node-a:", $"{_node.Address}:", StringComparison.Ordinal);
        string buffers = string.Concat("client_body proxy fastcgi uwsgi scgi".Split(' ').Select(kind => $"{kind}_temp_path {folder}/{kind};"));
        await File.WriteAllTextAsync(
            $"{folder}/nginx.conf", $"daemon off; master_process off; pid {folder}/nginx.pid; events {{}} http {{ access_log off; {buffers} {block} }}");
        await using var server = BackgroundProcess.Start(
            "ip", ["netns", "exec", _node.Namespace, nginx, "-c", $"{folder}/nginx.conf", "-e", "stderr"], $"{folder}/nginx.log");
        string token = (await CreateAsync("token", "admin")).Token!;
        using var certificate = X509Certificate2.CreateFromPemFile(proxy);
        string[] kctl = ["env", $"KCORE_HOST={url}", $"KCORE_TOKEN={token}", $"KCORE_PIN={CertificatePin.Of(certificate)}", Binaries.Ctl];
        await Until.SeenAsync("nginx answers", async () =>
            await Netns.ExecAsync(_node.Namespace, [.. kctl, "set", "cluster", "--url", url]) is { ExitCode: not 0 } failed ? failed.Stderr : null);
        await File.WriteAllTextAsync($"{folder}/events", "");
        await using var events = BackgroundProcess.Start("ip", ["netns", "exec", _node.Namespace, .. kctl, "events", "--follow"], $"{folder}/events");
        await SeesEventAsync("public URL");

        await NewCertificateAsync(own);
        await Until.SeenAsync("the node uses the file", async () =>
            (await _node.ClusterAsync()).Https is var now && now?.Certificate == own ? null : $"{now}");
        string link = (await CreateAsync("user", "viewer")).Link!;

        await SeesEventAsync("viewer-user");
        Assert.StartsWith($"{url}/login#", link, StringComparison.Ordinal);
        _pin = (await _node.ClusterAsync()).Https!.Pin!;
        Assert.Equal(200, await StatusAsync("GET /v1/vms", $"Authorization: Bearer {token}\r\nOrigin: {url}\r\n"));
        Assert.Contains("POST /v1/cluster/settings by admin admin-token from ", _node.LogTail(1000), StringComparison.Ordinal);

        Task SeesEventAsync(string text) => Until.SeenAsync($"the followed events have '{text}'", async () =>
            await File.ReadAllTextAsync($"{folder}/events") is var seen && seen.Contains(text, StringComparison.Ordinal) ? null : seen);
    });

    /// <summary>Replaces the file in one step, as a renewal does.</summary>
    private static async Task<string> NewCertificateAsync(string path)
    {
        await Command.OutputAsync(
            "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=own", "-keyout", path + ".new", "-out", path + ".new");
        File.Move(path + ".new", path, overwrite: true);
        return path;
    }

    private static string WebSocket(string token) => "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        + $"Sec-WebSocket-Key: {Convert.ToBase64String(new byte[16])}\r\nSec-WebSocket-Protocol: kcore, {token}\r\n";

    /// <summary>Waits until the server closes or resets the connection.</summary>
    private static async Task EndAsync(StreamReader connection) => await Task.WhenAny(connection.ReadToEndAsync()).WaitAsync(Until.Timeout);

    private async Task RefusesBadClientsAsync()
    {
        int process = Assert.Single(await WebProcessesAsync());
        string status = await File.ReadAllTextAsync($"/proc/{process}/status");
        Assert.DoesNotContain("Uid:\t0", status, StringComparison.Ordinal);
        Assert.Contains("CapBnd:\t0000000000000000", status, StringComparison.Ordinal);
        long before = await LanNode.ResidentBytesAsync(process);

        // The bodies are never sent, so the answers cannot have waited for them.
        Assert.Equal(401, await StatusAsync("POST /v1/vms", "Authorization: Bearer wrong\r\nContent-Length: 1000000000\r\n"));
        Assert.Equal(400, await StatusAsync("POST /v1/login", "Content-Length: 1000000\r\n"));
        Assert.Equal(431, await StatusAsync("GET /", $"Long: {new string('x', 17_000)}\r\n"));
        Assert.Equal(401, await StatusAsync("GET /console/web", WebSocket("wrong")));
        for (int i = 0; i < 100; i++)
        {
            Assert.Equal(401, await StatusAsync("GET /v1/vms", ""));
        }

        StreamReader[] slow =
        [
            await SendAsync("GET /", "Unfinished: headers"),
            await SendAsync("POST /v1/login", "Content-Length: 100\r\n", "{"),
            .. Enumerable.Range(0, 2 * WebServer.ConnectionsPerAddress).Select(_ => new StreamReader(Connect(IPAddress.Parse(_node.Address)))),
        ];
        Assert.Equal(200, await StatusAsync("GET /", ""));
        long during = await LanNode.ResidentBytesAsync(process);
        await Task.WhenAll(slow.Select(EndAsync));
        Array.ForEach(slow, connection => connection.Dispose());
        output.WriteLine($"The web process had {before >> 20} MiB before, and {during >> 20} MiB with all connections.");
        Assert.InRange(during, 0, before + (64 << 20));
    }

    private async Task StartAsync(NodeLan lan, DaemonSettings settings)
    {
        _node = lan.Nodes[0];
        _node.Start(settings with { Mdns = false });
        await _node.AnswersAsync();
        Assert.Empty(await WebProcessesAsync());
        output.WriteLine((await KctlAsync("set", "cluster", "--https", $"{Port}")).Stdout);
        _pin = (await _node.ClusterAsync()).Https!.Pin!;
    }

    private async Task<KctlResult> KctlAsync(params string[] words) => (await _node.KctlAsync(words)).OrThrow();

    private async Task<AccountReceipt> CreateAsync(string kind, string role) =>
        (await KctlAsync("create", kind, $"{role}-{kind}", "--role", role, "-o", "json")).Read(ApiJson.Default.AccountReceipt);

    private Task<CommandResult> RemoteAsync(string token, string pin, params string[] words) => Netns.ExecAsync(
        _node.Namespace, ["env", $"KCORE_HOST=https://{_node.Address}:{Port}", $"KCORE_TOKEN={token}", $"KCORE_PIN={pin}", Binaries.Ctl, .. words]);

    private async Task<IEnumerable<int>> WebProcessesAsync() =>
        (await Netns.ExecAsync(_node.Namespace, "ss", "-Hltnp", $"sport = {Port}")).OrThrow().Stdout.Split("pid=").Skip(1)
            .Select(rest => int.Parse(rest.Split(',')[0], CultureInfo.InvariantCulture));

    /// <param name="address">An address of the node, which is also that of the client.</param>
    private NetworkStream Connect(IPAddress address)
    {
        Socket socket = Netns.Run(_node.Namespace, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true });
        socket.Connect(address, Port);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private async Task<StreamReader> SendAsync(string request, string headers, string body = "")
    {
        var stream = new SslStream(Connect(IPAddress.Loopback), false, (_, shown, _, _) => CertificatePin.Of((X509Certificate2)shown!) == _pin);
        await stream.AuthenticateAsClientAsync("node");
        await stream.WriteAsync(Encoding.ASCII.GetBytes($"{request} HTTP/1.1\r\nHost: node\r\n{headers}\r\n{body}"));
        return new StreamReader(stream);
    }

    private async Task<int> StatusAsync(string request, string headers, string body = "")
    {
        using StreamReader answer = await SendAsync(request, headers, body);
        return int.Parse((await answer.ReadLineAsync().WaitAsync(Until.Timeout))!.Split(' ')[1], CultureInfo.InvariantCulture);
    }
}
