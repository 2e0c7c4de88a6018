using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit.Lan;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Accounts;

public sealed class AccountTests
{
    private const string WhoAmI = "GET /v1/whoami", Follow = "GET /v1/events?follow=true";

    [Fact]
    public async Task A_link_works_once_and_a_deleted_user_loses_open_streams()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient anybody = new(bench.Socket, "none");
        CatalogHub catalog = bench.Services.GetRequiredService<CatalogHub>();
        await ClusterSetting.SetAsync(
            bench.Services.GetRequiredService<LocalNode>(), bench.Services.GetRequiredService<ClusterLoop>(), catalog, "https", "8443", default);
        string code = await CodeAsync("--role Operator --vms shop-*");
        Assert.Equal(401, (await (anybody with { Token = code }).SendAsync(WhoAmI)).Status);
        Assert.Null(new StoredAccounts(catalog.Current.Current.View).UnusedLink(code, TimeProvider.System.GetUtcNow().AddHours(25)));

        RawAnswer[] tries = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => LoginAsync(code)));
        TokenClient first = ClientOf(Assert.Single(tries, t => t.Status != 401)), second = ClientOf(await LoginAsync(await CodeAsync("")));
        Assert.Equal("operator", (string?)(await first.SendAsync(WhoAmI)).Json["role"]);
        string stored = string.Concat(catalog.Current.Current.View.Settings.Values.Select(s => s.Value));
        Assert.All([code, first.Token!], secret => Assert.DoesNotContain(secret[^64..], stored, StringComparison.Ordinal));
        Assert.Null(new StoredAccounts(catalog.Current.Current.View).Verify(first.Token!, TimeProvider.System.GetUtcNow().AddDays(31)));

        Assert.Equal(200, (await first.SendAsync("POST /v1/logout")).Status);
        Assert.Equal((401, 401, 200), ((await first.SendAsync(WhoAmI)).Status, (await LoginAsync(code)).Status, (await second.SendAsync(WhoAmI)).Status));

        await Assert.ThrowsAsync<HttpRequestException>(() => second.SendAsync(Follow, () => bench.RunAsync("delete user SUPPORT")));
        await CodeAsync("--role viewer");
        Assert.Equal(401, (await second.SendAsync(WhoAmI)).Status);

        async Task<string> CodeAsync(string flags) =>
            (await bench.RunAsync($"create user support {flags} -o json")).Read(ApiJson.Default.AccountReceipt).Link!.Split(":8443/login#")[1];
        Task<RawAnswer> LoginAsync(string given) => anybody.SendAsync($"POST /v1/login {{'code':'{given}'}}");
        TokenClient ClientOf(RawAnswer login) => anybody with { Token = (string?)login.Json["token"] };
    }

    [Theory]
    [InlineData("")]
    [InlineData("--tokens")]
    public async Task The_tokens_of_a_deleted_user_are_named_and_end(string flag)
    {
        await using VmBench bench = await VmBench.StartAsync();
        await PasswordTests.SetAsync(bench, "https", "8443");
        TokenClient root = new(bench.Socket);
        string code = (await bench.RunAsync("create user Anna --role admin")).Stdout.Split('#')[1].Trim();
        TokenClient anna = root with { Token = (string?)(await root.SendAsync($"POST /v1/login {{'code':'{code}'}}")).Json["token"] };
        TokenClient laptop = await anna.CreateAsync("laptop", "admin"), between = await laptop.CreateAsync("between", "admin");
        TokenClient ci = await between.CreateAsync("ci", "viewer");
        await bench.RunAsync("delete token between");
        await root.CreateAsync("other", "viewer");

        // An older node replaces a token, and leaves the setting with the former creator.
        await anna.CreateAsync("old", "viewer");
        await PasswordTests.SetAsync(
            bench, "account/old", """{"name":"old","role":1,"vms":null,"expiresAt":null,"tokenHash":"x","links":[]}""");
        await bench.RestartAsync();
        Assert.Equal(["CREATOR", "Anna via between", "Anna", "unknown", "root@node-a"], await CreatorsAsync());

        string said = (await bench.RunAsync($"delete user anna {flag}")).Stdout;
        Assert.All([": ci, laptop", "not known: old\n"], text => Assert.Contains(text, said, StringComparison.Ordinal));
        Assert.All(await Task.WhenAll(new[] { anna, laptop, ci }.Select(c => c.SendAsync(WhoAmI))), a => Assert.Equal(401, a.Status));
        Assert.Equal(["CREATOR", "unknown", "root@node-a"], await CreatorsAsync());
        Assert.Equal(404, (await root.SendAsync("DELETE /v1/users/anna?tokens=true")).Status);

        async Task<IEnumerable<string>> CreatorsAsync() =>
            (await bench.RunAsync("get tokens")).Stdout.Trim().Split('\n').Select(line => line.Trim().Split("  ")[^1].Trim());
    }

    [Fact]
    public async Task A_token_expires_and_the_web_process_gets_nothing_without_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient brief = new(bench.Socket, (await bench.RunAsync("create token ci --role viewer --expires 2s")).Stdout.Split('\n')[1]);

        // On a slow machine, the token has expired before the stream begins.
        Exception? end = await Record.ExceptionAsync(async () => Assert.Equal(401, (await brief.SendAsync(Follow)).Status));
        Assert.True(end is null or HttpRequestException, end?.ToString());
        Assert.Equal(401, (await brief.SendAsync(WhoAmI)).Status);
        Assert.Contains("expired", (await bench.RunAsync("get tokens")).Stdout, StringComparison.Ordinal);
        Assert.Equal(2, (await bench.TryAsync("create token all --role admin --vms shop-*")).ExitCode);

        AccessGate gate = bench.Services.GetRequiredService<AccessGate>();
        var context = new DefaultHttpContext();
        context.Features.Set(new WebConnection());
        RefusedException refusal =
            await Assert.ThrowsAsync<RefusedException>(() => gate.IdentifyAsync(context, c => gate.AuthoriseAsync(c, _ => Task.CompletedTask)));
        Assert.Equal(ErrorCode.Unauthenticated, refusal.Problem.Code);
    }
}
