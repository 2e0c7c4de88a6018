using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Ui;

/// <summary>Logins in a browser, with several real nodes.</summary>
public sealed class LoginPageTests(ITestOutputHelper output)
{
    private const string Login = $"POST /v1/login {{'name':'admin','password':'{WebCluster.Password}'";

    [Fact]
    public Task A_second_factor_an_ended_login_and_a_new_role_count_on_all_nodes() => OwnLan.OnAsync(2, output, async lan =>
    {
        await using Browser page = await EnterAsync(lan);
        TokenClient[] nodes = [.. lan.Nodes.Select(node => new TokenClient(node.Socket))];
        Authenticator app = await EnrolAsync(page, lan);
        Assert.Contains("clock of your app", (await nodes[1].SendAsync($"{Login},'totp':'wrong'}}")).Text, StringComparison.Ordinal);
        await page.GoAsync("events");
        await page.SeesAsync("failed login: wrong second factor for user admin");

        string code = await app.NextAsync();
        RawAnswer[] both = await Task.WhenAll(nodes.Select(node => node.SendAsync($"{Login},'totp':'{code}'}}")));
        TokenClient other = nodes[1] with { Token = (string?)Assert.Single(both, answer => answer.Status != 401).Json["token"] };
        await SaysAsync(other, "GET /v1/whoami", "admin");
        await page.GoAsync("users");
        await page.SeesAsync("127.0.0.1", "#logins");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "logins"));
        await page.PressAsync(Menu(lan), "Your logins…");
        await page.SeesAsync("This browser", "dialog");
        Appearance.Desktop.Show(page, "own logins");
        await page.PressAsync("End this login of admin", "Close");
        await SaysAsync(other, "GET /v1/whoami", "no valid token");

        await page.PressAsync(Menu(lan), "Log out");
        await page.FillAsync(("name", "admin"), ("password", WebCluster.Password));
        await page.PressAsync("Log in");
        await page.SeesAsync("Second factor", "h1");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "code"));
        await page.FillAsync(("totp", await app.NextAsync()));
        await page.PressAsync("Log in", "Change admin");
        await page.FillAsync(("role", "viewer"), ("resetTotp", "on"));
        Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "change user"));
        await page.FinishAsync("Save");
        await page.SeesAsync("Your role does not include this view");
        await SaysAsync(nodes[1], "GET /v1/users", "viewer");

        // A link asks for the code too, and outlasts a wrong one.
        app = await EnrolAsync(page, lan);
        await page.VisitAsync((await lan.Nodes[0].KctlAsync("create", "user", "admin")).OrThrow().Stdout.Split('\n')[1]);
        await page.FillAsync(("totp", "wrong"));
        await page.PressAsync("Log in");
        await page.SeesAsync("clock of your app");
        await page.FillAsync(("totp", await app.NextAsync()));
        await page.PressAsync("Log in");
        await page.SeesAsync("Choose a password", "h1");

        // A reload must not skip this step, because the login could then set a password without the old one.
        await page.VisitAsync((string)page.Run("return location.href")!);
        await page.SeesAsync("Choose a password", "h1");
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_required_second_factor_can_be_set_up_while_most_nodes_answer() => OwnLan.OnAsync(3, output, async lan =>
    {
        const string Name = "anna.berg@example.org";
        await using Browser page = await EnterAsync(lan);
        await FaultCourse.VotersAsync(lan, 3);
        await page.GoAsync("users");
        await page.PressAsync("Change the requirement", "Require");
        await page.SeesAsync("Set up a second factor", "h1");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(page, "required second factor"));
        Appearance.Desktop.Show(page, "required second factor");
        await page.PressAsync("Log out");
        await page.SeesAsync("Log in", "h1");

        var root = new TokenClient(lan.Nodes[0].Socket);
        await lan.Nodes[2].KillAsync();
        await SaysAsync(root, "GET /v1/nodes", "\"dead\"");
        await page.VisitAsync((await lan.Nodes[0].KctlAsync("create", "user", Name, "--role", "admin")).OrThrow().Stdout.Split('\n')[1]);
        await page.FillAsync(("password", WebCluster.Password));
        await page.PressAsync("Set password");
        await page.SeesAsync("Set up a second factor", "h1");
        await page.FillAsync(("password", WebCluster.Password), ("totp", await new Authenticator(page.Text("#secret")).NextAsync()));
        await page.PressAsync("Turn on");
        await page.SeesAsync(Name, ".sidebar");
        await page.GoAsync("users");
        await page.SeesAsync("Required of all users");
        Appearance.Desktop.Show(page, "users with a required second factor");

        await lan.Nodes[1].KillAsync();
        await SaysAsync(root, "GET /v1/cluster", "\"quorum\":false");
        TokenClient admin = root with { Token = (string?)(await root.SendAsync($"{Login}}}")).Json["token"] };
        await SaysAsync(admin, "POST /v1/totp/offer", "--require-totp off");
        await lan.Nodes[0].KctlAsync("set", "cluster", "--require-totp", "off");
        await SaysAsync(admin, "GET /v1/users", Name);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task The_page_leads_from_the_cluster_address_to_the_last_host_which_accepts_a_code() => OwnLan.OnAsync(3, output, async lan =>
    {
        await using Browser page = await EnterAsync(lan);
        await FaultCourse.VotersAsync(lan, 3);
        Authenticator app = await EnrolAsync(page, lan);
        (await lan.Nodes[0].KctlAsync(["set", "cluster", "--address", LanClient.ClusterAddress], Browser.Timeout)).OrThrow();
        await page.VisitAsync($"https://{LanClient.ClusterAddress}:{LanClient.HttpsPort}/");
        await page.FillAsync(("name", "admin"), ("password", WebCluster.Password));
        await page.PressAsync("Log in");
        await page.FillAsync(("totp", await app.NextAsync()));
        await page.PressAsync("Log in");
        await page.FindsAsync("main h1:not(#login h1)");
        LanNode last = lan.Nodes.Single(node => page.Text(".sidebar").Contains($"via {node.Name}", StringComparison.Ordinal));

        await Task.WhenAll(lan.Nodes.Where(node => node != last).Select(node => node.KillAsync()));
        await page.SeesAsync("Nodes and their VMs may still run.", ".lost");
        Assert.DoesNotContain(last.Name, page.Text(".lost strong"), StringComparison.Ordinal);
        await page.PressAsync($"Continue on {last.Name}");
        await page.UntilAsync("the last host serves the page", "return location.hostname === arguments[0]", last.Address);
        await page.SeesAsync($"admin via {last.Name}", ".sidebar");

        RawAnswer login = await new TokenClient(last.Socket).SendAsync($"{Login},'totp':'{await app.NextAsync()}'}}");
        (await last.KctlAsync("set", "user", "admin", "--reset-totp")).OrThrow();
        await SaysAsync(new TokenClient(last.Socket, (string?)login.Json["token"]), "POST /v1/totp/offer", "all nodes must learn");
    });

    private static string Menu(NodeLan lan) => $"admin via {lan.Nodes[0].Name}: account";

    private static Task SaysAsync(TokenClient client, string request, string text) => Until.SeenAsync($"{request} has {text}", async () =>
        (await client.SendAsync(request)).Text is var answer && answer.Contains(text, StringComparison.Ordinal) ? null : answer);

    private static async Task<Browser> EnterAsync(NodeLan lan)
    {
        Chromium.Require();
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings());
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Browser.Timeout);
        return await WebCluster.EnterAsync(lan);
    }

    private static async Task<Authenticator> EnrolAsync(Browser page, NodeLan lan)
    {
        await page.PressAsync(Menu(lan), "Second factor…");
        await page.UntilAsync("the QR code is shown", "return all('.qr')[0]?.naturalWidth > 0");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(page, "second factor"));
        Appearance.Desktop.Show(page, "second factor");
        var app = new Authenticator(page.Text("#secret"));
        await page.FillAsync(("password", WebCluster.Password), ("totp", await app.NextAsync()));
        await page.FinishAsync("Turn on");
        await Task.WhenAll(lan.Nodes.Select(node => SaysAsync(new TokenClient(node.Socket), "GET /v1/users", "\"hasTotp\":true")));
        return app;
    }
}
