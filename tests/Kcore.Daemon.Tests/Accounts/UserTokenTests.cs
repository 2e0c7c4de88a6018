using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Accounts;

/// <summary>A token has at most the present rights of its user, and ends with this user.</summary>
public sealed class UserTokenTests
{
    private const string Follow = "GET /v1/events?follow=true", Refused = "401";

    private VmBench _bench = null!;

    [Fact]
    public async Task Tokens_and_their_streams_follow_the_rights_of_their_user()
    {
        await using VmBench bench = await StartAsync();
        TokenClient anna = await AdminAsync("anna"), laptop = await anna.CreateAsync("laptop", "admin");
        TokenClient shop = await laptop.CreateAsync("shop", "operator", "shop-*");
        TokenClient ofRoot = await new TokenClient(bench.Socket).CreateAsync("other", "admin");

        await Assert.ThrowsAsync<HttpRequestException>(
            () => laptop.SendAsync(Follow, () => bench.RunAsync("set user anna --role viewer")));
        Assert.Equal(["viewer *", "viewer shop-*", "admin *"], await RightsAsync(laptop, shop, ofRoot));
        Assert.Equal(403, (await laptop.SendAsync("PATCH /v1/users/anna {'role':'admin'}")).Status);

        await bench.RunAsync("set user anna --role operator --vms shop-web*,shop-db,mail");
        Assert.Equal(["operator mail,shop-db,shop-web*", "operator shop-db,shop-web*"], await RightsAsync(laptop, shop));
        await bench.RunAsync("set user anna --vms s*");
        Assert.Equal(["operator s*", "operator shop-*"], await RightsAsync(laptop, shop));
        await bench.RunAsync("set user anna --vms mail");
        Assert.Matches("\nshop +operator +none ", (await bench.RunAsync("get tokens")).Stdout);
        Assert.Equal(403, (await shop.SendAsync("GET /v1/vms/shop-db")).Status);

        await bench.RunAsync("set user anna --role admin");
        Assert.Equal(["admin *", "operator shop-*"], await RightsAsync(laptop, shop));
        await Assert.ThrowsAsync<HttpRequestException>(() => shop.SendAsync(Follow, () => bench.RunAsync("delete user anna")));
        await AdminAsync("anna");
        Assert.Equal([Refused, Refused, "admin *"], await RightsAsync(laptop, shop, ofRoot));
    }

    [Fact]
    public async Task Kept_tokens_gain_no_rights_and_belong_to_no_later_user()
    {
        await using VmBench bench = await StartAsync();
        TokenClient ci = await (await AdminAsync("anna")).CreateAsync("ci", "admin");
        await bench.RunAsync("set user anna --role operator --vms shop-*");
        Assert.Equal(2, (await bench.TryAsync("delete user anna --tokens --keep-tokens")).ExitCode);

        Assert.Contains("no user: ci", (await bench.RunAsync("delete user anna --keep-tokens")).Stdout, StringComparison.Ordinal);
        Assert.Equal(["operator shop-*"], await RightsAsync(ci));
        await bench.RunAsync("create user anna --role viewer");
        await bench.RunAsync("delete user anna");
        Assert.Equal(["operator shop-*"], await RightsAsync(ci));
    }

    [Fact]
    public async Task A_token_ends_when_its_user_expires()
    {
        await using VmBench bench = await StartAsync();
        TokenClient anna = await AdminAsync("anna --expires 1d");
        DateTimeOffset end = Stored().Find("anna")!.ExpiresAt!.Value;

        RawAnswer created = await anna.SendAsync("POST /v1/tokens {'name':'ci','role':'viewer'}");
        string secret = (string)created.Json["token"]!;
        Assert.Equal(end, (DateTimeOffset)created.Json["expiresAt"]!);
        string renewed = (await bench.RunAsync("set token ci --expires 90d")).Stdout;
        Assert.Contains($"until {end.UtcDateTime:u}", renewed, StringComparison.Ordinal);
        Assert.Equal(end, Stored().Verify(secret, end.AddSeconds(-1))?.ExpiresAt);
        Assert.Null(Stored().Verify(secret, end));
        Assert.Equal("kctl get users", (await FindingAsync("expires")).Next);
    }

    /// <summary>A node that was cut off brings a token, or its renewal, after the others have replaced the user.</summary>
    [Theory]
    [InlineData("creator/ci account/ci")]
    [InlineData("account/ci")]
    public async Task A_token_that_a_merge_brings_back_does_not_belong_to_a_new_user_with_the_old_name(string merged)
    {
        await using VmBench bench = await StartAsync();
        TokenClient ci = await (await AdminAsync("anna")).CreateAsync("ci", "admin");
        CatalogSnapshot before = bench.Services.GetRequiredService<CatalogHub>().Current.Current;
        await bench.RunAsync("delete user anna --tokens");
        await AdminAsync("anna");

        foreach (string setting in merged.Split(' '))
        {
            await PasswordTests.SetAsync(bench, setting, before.View.Settings[setting].Value);
        }

        Assert.Equal([Refused], await RightsAsync(ci));
        await bench.RunAsync((await FindingAsync("without-user")).Next!["kctl ".Length..]);
        Assert.Null(Stored().Find("ci"));
    }

    [Fact]
    public async Task Released_tokens_follow_a_user_that_was_demoted_or_deleted_before_the_upgrade()
    {
        await using VmBench bench = await StartAsync();
        await bench.RunAsync("create user anna --role viewer");
        TokenClient demoted = await ReleasedAsync("demoted", "Anna"), left = await ReleasedAsync("left", "ben");
        TokenClient needed = await ReleasedAsync("needed", "tom");
        Assert.Equal(["viewer *", Refused, Refused], await RightsAsync(demoted, left, needed));
        KctlResult renewal = await bench.TryAsync("set token left --expires 1d");
        Assert.Contains("kctl delete user ben --keep-tokens", renewal.Stderr, StringComparison.Ordinal);

        await AdminAsync("ben");
        Assert.Contains("user 'tom'", (await FindingAsync("without-user")).Text, StringComparison.Ordinal);
        await bench.RunAsync("delete user tom --keep-tokens");
        Assert.Equal([Refused, "admin *"], await RightsAsync(left, needed));
    }

    private static async Task<string[]> RightsAsync(params TokenClient[] clients)
    {
        RawAnswer[] answers = await Task.WhenAll(clients.Select(client => client.SendAsync("GET /v1/whoami")));
        return [.. answers.Select(who => who.Status == 200 ? RightsIn(who) : $"{who.Status}")];

        static string RightsIn(RawAnswer who) =>
            $"{who.Json["role"]} {string.Join(',', who.Json["vms"]?.AsArray().GetValues<string>() ?? ["*"])}";
    }

    private StoredAccounts Stored() => new(_bench.Services.GetRequiredService<CatalogHub>().Current.Current.View);

    private async Task<VmBench> StartAsync()
    {
        _bench = await VmBench.StartAsync();
        await PasswordTests.SetAsync(_bench, "https", "8443");
        return _bench;
    }

    private async Task<TokenClient> AdminAsync(string words)
    {
        string code = (await _bench.RunAsync($"create user {words} --role admin")).Stdout.Split('#')[1].Trim();
        RawAnswer login = await new TokenClient(_bench.Socket).SendAsync($"POST /v1/login {{'code':'{code}'}}");
        return new TokenClient(_bench.Socket, (string?)login.Json["token"]);
    }

    /// <summary>Stores a token with the role admin as version 0.4.0 does.</summary>
    private async Task<TokenClient> ReleasedAsync(string name, string user)
    {
        string secret = StoredAccounts.NewSecret(name), hash = StoredAccounts.HashOf(secret);
        await PasswordTests.SetAsync(_bench, $"creator/{name}", $$"""{"tokenHash":"{{hash}}","createdBy":"{{user}}","user":"{{user}}"}""");
        await PasswordTests.SetAsync(_bench, $"account/{name}", $$"""
            {"name":"{{name}}","role":3,"vms":null,"expiresAt":"2099-01-01T00:00:00+00:00","tokenHash":"{{hash}}","links":[]}
            """);
        return new TokenClient(_bench.Socket, secret);
    }

    private async Task<FindingInfo> FindingAsync(string kind)
    {
        FindingInfo[] found = [];
        await Until.SeenAsync($"one finding {kind}", async () =>
        {
            RawAnswer answer = await new TokenClient(_bench.Socket).SendAsync("GET /v1/findings");
            IEnumerable<FindingInfo> all = answer.Json.Deserialize(ApiJson.Default.ImmutableArrayFindingInfo);
            found = [.. all.Where(finding => finding.Check == "tokens" && finding.Kind == kind)];
            return found.Length == 1 ? null : answer.Text;
        });
        return found[0];
    }
}
