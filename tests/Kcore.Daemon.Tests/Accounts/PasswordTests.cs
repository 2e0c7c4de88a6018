using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Accounts;

/// <summary>Logins and passwords through the API of a real daemon.</summary>
public sealed class PasswordTests
{
    private const string WhoAmI = "GET /v1/whoami", First = "twö good words", Second = "another good one";

    [Fact]
    public async Task A_link_sets_a_password_and_a_change_ends_the_other_logins()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient anybody = new(bench.Socket, "none");
        await SetAsync(bench, "https", "8443");
        TokenClient byLink = await LinkAsync("--role viewer");
        Assert.False((bool?)(await byLink.SendAsync(WhoAmI)).Json["hasPassword"]);
        Assert.Equal(400, (await byLink.SendAsync("POST /v1/password {'password':'short'}")).Status);
        Assert.Equal(200, (await byLink.SendAsync($"POST /v1/password {{'password':'{First}'}}")).Status);
        Assert.True((bool?)(await byLink.SendAsync(WhoAmI)).Json["hasPassword"]);

        TokenClient byPassword = ClientOf(await LoginAsync("ANNA", First)), other = ClientOf(await LoginAsync("anna", First));
        Assert.Equal(await LoginAsync("nobody", First), await LoginAsync("anna", Second));
        Assert.Equal(403, (await byPassword.SendAsync($"POST /v1/password {{'password':'{Second}'}}")).Status);
        Assert.Equal(200, (await byPassword.SendAsync($"POST /v1/password {{'password':'{Second}','currentPassword':'{First}'}}")).Status);
        Assert.Equal((200, 401, 401), (await StatusAsync(byPassword), await StatusAsync(byLink), await StatusAsync(other)));

        // A new link resets a forgotten password, and a logout ends only its own login.
        byLink = await LinkAsync("");
        Assert.Equal(200, (await byLink.SendAsync($"POST /v1/password {{'password':'{First}'}}")).Status);
        other = ClientOf(await LoginAsync("anna", First));
        Assert.Equal(200, (await other.SendAsync("POST /v1/logout")).Status);
        Assert.Equal((401, 200, 401), (await StatusAsync(byPassword), await StatusAsync(byLink), await StatusAsync(other)));
        Assert.DoesNotContain(CatalogOf(bench).Current.Current.View.Settings.Values, s => s.Value.Contains("good", StringComparison.Ordinal));

        // Attempts count when they begin, so parallel ones do not escape. A link works nevertheless.
        RawAnswer[] guesses = await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => LoginAsync("anna", Second)));
        Assert.Contains(guesses, guess => guess.Status == 429);
        Assert.Equal(200, await StatusAsync(await LinkAsync("")));

        async Task<TokenClient> LinkAsync(string flags)
        {
            string link = (await bench.RunAsync($"create user anna {flags} -o json")).Read(ApiJson.Default.AccountReceipt).Link!;
            return ClientOf(await anybody.SendAsync($"POST /v1/login {{'code':'{link.Split('#')[1]}'}}"));
        }

        Task<RawAnswer> LoginAsync(string name, string password) => anybody.SendAsync($"POST /v1/login {{'name':'{name}','password':'{password}'}}");
        TokenClient ClientOf(RawAnswer login) => anybody with { Token = (string?)login.Json["token"] };
    }

    [Fact]
    public async Task A_new_link_or_password_ends_the_unused_links()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient anybody = new(bench.Socket, "none");
        await SetAsync(bench, "https", "8443");
        string mislaid = await NewLoginAsync(), second = await NewLoginAsync();
        Assert.Equal(401, (await anybody.SendAsync(mislaid)).Status);

        TokenClient anna = anybody with { Token = (string?)(await anybody.SendAsync(second)).Json["token"] };
        string unused = await NewLoginAsync();
        Assert.Equal(200, (await anna.SendAsync($"POST /v1/password {{'password':'{First}'}}")).Status);
        Assert.Equal((401, 200), ((await anybody.SendAsync(unused)).Status, await StatusAsync(anna)));
        Assert.Equal(200, (await anybody.SendAsync(await NewLoginAsync())).Status);

        async Task<string> NewLoginAsync() =>
            $"POST /v1/login {{'code':'{(await bench.RunAsync("create user anna --role viewer")).Stdout.Split('#')[1].Trim()}'}}";
    }

    [Fact]
    public async Task The_link_of_a_lost_node_works_once_and_use_prolongs_its_login()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient anybody = new(bench.Socket, "none");
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        string code = StoredAccounts.NewSecret("anna"), login = $"POST /v1/login {{'code':'{code}'}}";
        Account anna = new Account("anna", Role.Viewer, null, null, null, []).WithLink(StoredAccounts.HashOf(code), now.AddDays(1), TestFacts.B.ToString());
        await SetAsync(bench, "account/anna", JsonSerializer.Serialize(anna, AccountJson.Default.Account));

        TokenClient client = anybody with { Token = (string?)(await anybody.SendAsync(login)).Json["token"] };
        Assert.Equal((401, 200), ((await anybody.SendAsync(login)).Status, await StatusAsync(client)));
        Assert.False(CatalogOf(bench).Current.Current.View.Settings.ContainsKey("used/anna/0"));

        var aged = new LoginSession(anna.Links[0].Hash, StoredAccounts.HashOf(client.Token!), now.AddDays(2));
        await SetAsync(bench, "login/anna/0", JsonSerializer.Serialize(aged, AccountJson.Default.LoginSession));
        Assert.Equal(200, await StatusAsync(client));
        Assert.NotNull(new StoredAccounts(CatalogOf(bench).Current.Current.View).Verify(client.Token!, now.AddDays(29)));
    }

    private static async Task<int> StatusAsync(TokenClient client) => (await client.SendAsync(WhoAmI)).Status;

    private static CatalogHub CatalogOf(VmBench bench) => bench.Services.GetRequiredService<CatalogHub>();

    internal static Task SetAsync(VmBench bench, string setting, string value) => ClusterSetting.SetAsync(
        bench.Services.GetRequiredService<LocalNode>(), bench.Services.GetRequiredService<ClusterLoop>(), CatalogOf(bench), setting, value, default);
}
