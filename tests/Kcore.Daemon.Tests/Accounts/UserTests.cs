using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Accounts;

/// <summary>Second factors, lists of logins and changes of roles, through the API of a real daemon.</summary>
public sealed class UserTests
{
    private const string WhoAmI = "GET /v1/whoami", Follow = "GET /v1/events?follow=true";
    private const string Password = "'password':'two good words'", Anna = $"'name':'anna',{Password}";

    private VmBench _bench = null!;

    [Fact]
    public async Task Password_and_link_need_an_unused_code_until_root_resets_the_second_factor()
    {
        await using VmBench bench = await StartAsync();
        TokenClient anna = await CreateAsync("anna --role viewer"), other = await EnterAsync(Anna);
        (string secret, Authenticator app) = await OfferAsync(anna);
        string link = await LinkAsync("anna");
        await AnswersAsync(403, anna, $"POST /v1/totp {{{Password},'secret':'{secret}','totp':'wrong'}}");
        RawAnswer refusal = await anna.SendAsync($"POST /v1/totp {{'password':'wrong','secret':'{secret}','totp':''}}");
        Assert.Contains("the password is wrong", refusal.Text, StringComparison.Ordinal);
        await AnswersAsync(400, anna, "POST /v1/password {}");
        await AnswersAsync(400, anna, "POST /v1/password {'password':null}");
        await AnswersAsync(400, anna, $"POST /v1/totp {{'secret':'{secret}'}}");
        string code = await app.NextAsync();
        await AnswersAsync(200, anna, $"POST /v1/totp {{{Password},'secret':'{secret}','totp':'{code}'}}");
        await AnswersAsync(401, other, WhoAmI);
        await AnswersAsync(412, anna, "POST /v1/totp/offer");
        Assert.Contains(Reasons.TotpRequired, (await LoginAsync(link)).Text, StringComparison.Ordinal);

        await bench.RestartAsync();
        link = await LinkAsync("anna");
        Assert.Equal((401, 401), ((await LoginAsync(link)).Status, (await LoginAsync($"{Anna},'totp':'{code}'")).Status));
        anna = await EnterAsync($"{link},'totp':'{await app.NextAsync()}'");
        await AnswersAsync(200, anna, $"POST /v1/password {{{Password}}}");
        await bench.RunAsync("set user anna --role admin");
        Assert.Contains(Reasons.TotpRequired, (await LoginAsync(Anna)).Text, StringComparison.Ordinal);
        Assert.EndsWith("yes", (await bench.RunAsync("get users")).Stdout.Trim(), StringComparison.Ordinal);

        // With the password, each guess would take a hash, which can outlast the delay on a busy machine.
        link = await LinkAsync("anna");
        await Until.SeenAsync("guesses are delayed", async () =>
            await LoginAsync($"{link},'totp':'wrong'") is { Status: not 429 } answer ? answer.Text : null);
        await bench.RunAsync("set user ANNA --reset-totp");
        await EnterAsync(Anna);

        // A new secret inherits neither the delay nor the used codes, and its removal needs a code too.
        (secret, app) = await OfferAsync(anna);
        await AnswersAsync(200, anna, $"POST /v1/totp {{{Password},'secret':'{secret}','totp':'{await app.NextAsync()}'}}");
        await AnswersAsync(403, anna, $"POST /v1/totp {{{Password},'totp':''}}");
        await AnswersAsync(200, anna, $"POST /v1/totp {{{Password},'totp':'{await app.NextAsync()}'}}");
        await EnterAsync(Anna);
    }

    [Fact]
    public async Task The_expiry_of_the_last_admin_has_a_warning()
    {
        await using VmBench bench = await StartAsync();
        await bench.RunAsync("create user anna --role admin");
        Assert.Contains("no admin can log in", (await bench.RunAsync("set user anna --expires 30d")).Stdout, StringComparison.Ordinal);

        await bench.RunAsync("create user ben --role admin");
        Assert.DoesNotContain("no admin", (await bench.RunAsync("set user anna --expires 20d")).Stdout, StringComparison.Ordinal);
    }

    [Fact]
    public async Task With_a_required_second_factor_a_user_without_one_can_only_set_it_up()
    {
        const string Vms = "GET /v1/vms", Settings = "POST /v1/cluster/settings";
        await using VmBench bench = await StartAsync();
        TokenClient anna = await CreateAsync("anna --role admin"), ci = await anna.CreateAsync("ci", "viewer");
        await AnswersAsync(403, ci, $"{Settings} {{'requireTotp':'on'}}");
        await AnswersAsync(400, anna, $"{Settings} {{'requireTotp':'yes'}}");
        RawAnswer? receipt = null;
        await Assert.ThrowsAsync<HttpRequestException>(() =>
            anna.SendAsync(Follow, async () => receipt = await anna.SendAsync($"{Settings} {{'requireTotp':'on'}}")));

        Assert.Contains("a second factor: anna\"", receipt?.Text, StringComparison.Ordinal);
        Assert.Contains(Reasons.TotpNotSetUp, (await anna.SendAsync(Vms)).Text, StringComparison.Ordinal);
        await AnswersAsync(403, anna, $"{Settings} {{'requireTotp':'off'}}");
        await AnswersAsync(200, ci, Vms);
        RawAnswer who = await anna.SendAsync(WhoAmI);
        Assert.True((bool?)who.Json["mustAddTotp"]);
        Assert.Equal(
            ["logIn", "offerTotp", "setTotp", "setPassword", "logOut", "whoAmI"],
            who.Json["operations"]!.AsArray().Select(id => (string?)id));

        // A new user gets from the link to the password, and then to the second factor.
        await bench.RestartAsync();
        TokenClient tom = await CreateAsync("tom --role viewer");
        await AnswersAsync(403, tom, Vms);
        (string secret, Authenticator app) = await OfferAsync(tom);
        await AnswersAsync(200, tom, $"POST /v1/totp {{{Password},'secret':'{secret}','totp':'{await app.NextAsync()}'}}");
        await AnswersAsync(200, tom, Vms);
        await AnswersAsync(200, tom, $"POST /v1/totp {{{Password},'totp':'{await app.NextAsync()}'}}");
        await AnswersAsync(403, tom, Vms);

        Assert.Matches("TOTP: +required", (await bench.TryAsync("cluster status")).Stdout);
        Assert.Matches("set: require-totp off", (await bench.TryAsync("set cluster --require-totp off")).Stdout);
        await AnswersAsync(200, anna, Vms);
        Assert.Matches("a second factor: anna, tom", (await bench.TryAsync("set cluster --require-totp on")).Stdout);
    }

    [Fact]
    public async Task Users_end_their_own_logins_and_admins_all()
    {
        await using VmBench bench = await StartAsync();
        TokenClient anna = await CreateAsync("anna --role viewer"), tom = await CreateAsync("tom --role operator");
        TokenClient second = await EnterAsync(Anna);
        LoginInfo[] all = [.. (await bench.RunAsync("get logins -o json")).Read(ApiJson.Default.ImmutableArrayLoginInfo)];
        Assert.Equal(["anna password", "tom link", "anna link"], all.Select(login => $"{login.User} {login.Method}"));
        Assert.Equal([false, true], (await anna.SendAsync("GET /v1/logins")).Json.AsArray().Select(login => (bool)login!["isCurrent"]!));

        await AnswersAsync(404, tom, $"DELETE /v1/logins/{all[0].Id}");
        await AnswersAsync(200, anna, $"DELETE /v1/logins/{all[0].Id}");
        await AnswersAsync(401, second, WhoAmI);
        await Assert.ThrowsAsync<HttpRequestException>(() => tom.SendAsync(Follow, () => bench.RunAsync($"delete login {all[1].Id}")));
        Assert.Matches($"^ID.*\n{all[2].Id} +anna +127.0.0.1 +link .*\n$", (await bench.RunAsync("get logins")).Stdout);
    }

    [Fact]
    public async Task A_new_role_ends_open_streams_and_keeps_the_login()
    {
        await using VmBench bench = await StartAsync();
        TokenClient anna = await CreateAsync("anna --role admin");
        await anna.CreateAsync("laptop", "admin");
        await Assert.ThrowsAsync<HttpRequestException>(() => anna.SendAsync(Follow, async () => Assert.Contains(
            "rights: laptop", (await bench.RunAsync("set user anna --role Operator --vms shop-*")).Stdout, StringComparison.Ordinal)));
        await AnswersAsync(403, anna, "PATCH /v1/users/anna {'role':'admin'}");

        Assert.Equal("viewer shop-*", await RightsAsync("--role viewer"));
        Assert.Equal("viewer ", await RightsAsync("--vms *"));
        Assert.Equal("viewer db", await RightsAsync("--vms db"));
        Assert.Equal("admin ", await RightsAsync("--role admin"));
        await AnswersAsync(400, anna, "PATCH /v1/users/anna {'vms':['db']}");
        await AnswersAsync(404, anna, "PATCH /v1/users/laptop {'role':'viewer'}");
        await AnswersAsync(200, anna, "PATCH /v1/users/anna {'role':'viewer'}");

        async Task<string> RightsAsync(string flags)
        {
            await bench.RunAsync($"set user anna {flags}");
            RawAnswer who = await anna.SendAsync(WhoAmI);
            return $"{who.Json["role"]} {who.Json["vms"]?[0]}";
        }
    }

    [Fact]
    public async Task Failed_logins_are_bounded_events_without_what_a_stranger_has_typed()
    {
        await using VmBench bench = await StartAsync();
        await CreateAsync("anna --role viewer");
        await Task.WhenAll(Enumerable.Range(0, 2 * EventBudget.Burst).Select(_ => LoginAsync("'code':'typed'")));
        await LoginAsync("'name':'typed','password':'typed'");
        await LoginAsync("'name':'anna','password':'typed'");

        string events = (await new TokenClient(bench.Socket).SendAsync("GET /v1/events/recent?limit=100")).Text;
        Assert.Equal(EventBudget.Burst + 2, events.AsSpan().Count("LoginFailed"));
        Assert.Contains("wrong password for user anna from 127.0.0.1", events, StringComparison.Ordinal);
        Assert.DoesNotContain("typed", events, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_mail_address_is_a_name_for_a_user_but_not_for_a_token()
    {
        const string Name = "Anna.Berg@example.org";
        await using VmBench bench = await StartAsync();
        await CreateAsync($"{Name} --role admin");
        TokenClient anna = await EnterAsync($"'name':'anna.berg@example.org',{Password}");

        // These characters are valid in a bearer token (RFC 6750), in a WebSocket subprotocol, and in the fragment of a URL.
        Assert.Matches("^[A-Za-z0-9_.~-]+$", anna.Token);
        Assert.Equal(Name, (string?)(await anna.SendAsync(WhoAmI)).Json["name"]);
        await anna.CreateAsync("laptop", "viewer");
        await AnswersAsync(400, anna, "POST /v1/tokens {'name':'ci.build','role':'viewer'}");
        (string secret, Authenticator app) = await OfferAsync(anna);
        await AnswersAsync(200, anna, $"POST /v1/totp {{{Password},'secret':'{secret}','totp':'{await app.NextAsync()}'}}");
        await bench.RunAsync($"set user {Name} --role viewer --reset-totp");
        await Until.SeenAsync("the timeline names the user", async () =>
        {
            string events = (await bench.RunAsync($"events --user {Name}")).Stdout;
            return events.Contains("token 'laptop'", StringComparison.Ordinal) ? null : events;
        });
        Assert.Contains("too: laptop", (await bench.RunAsync($"delete user {Name} --tokens")).Stdout, StringComparison.Ordinal);
        await AnswersAsync(401, anna, WhoAmI);
    }

    [Theory]
    [InlineData("")]
    [InlineData("..")]
    [InlineData("@anna")]
    [InlineData("anna.")]
    [InlineData("-a.b")]
    [InlineData("a.b/0")]
    [InlineData("a~b")]
    [InlineData("a.b:c")]
    public void A_name_that_would_change_a_path_a_key_or_a_command_is_refused(string name) =>
        Assert.Throws<RefusedException>(() => UserName.CheckNew(name));

    private static async Task AnswersAsync(int status, TokenClient client, string request)
    {
        RawAnswer answer = await client.SendAsync(request);
        Assert.True(answer.Status == status, $"{request}: {answer}");
    }

    private static async Task<(string Secret, Authenticator App)> OfferAsync(TokenClient user)
    {
        string secret = (string)(await user.SendAsync("POST /v1/totp/offer")).Json["secret"]!;
        return (secret, new Authenticator(secret));
    }

    private async Task<VmBench> StartAsync()
    {
        _bench = await VmBench.StartAsync();
        await PasswordTests.SetAsync(_bench, "https", "8443");
        return _bench;
    }

    private async Task<TokenClient> CreateAsync(string words)
    {
        TokenClient user = await EnterAsync(await LinkAsync(words));
        await AnswersAsync(200, user, $"POST /v1/password {{{Password}}}");
        return user;
    }

    private async Task<string> LinkAsync(string words) =>
        $"'code':'{(await _bench.RunAsync($"create user {words}")).Stdout.Split('#')[1].Trim()}'";

    private Task<RawAnswer> LoginAsync(string members) =>
        new TokenClient(_bench.Socket, "none").SendAsync($"POST /v1/login {{{members}}}");

    private async Task<TokenClient> EnterAsync(string members) => new(_bench.Socket, (string?)(await LoginAsync(members)).Json["token"]);
}
