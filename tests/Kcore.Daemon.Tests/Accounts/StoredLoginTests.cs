using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Tests.Catalog;

namespace Kcore.Daemon.Tests.Accounts;

/// <summary>What the settings of passwords and logins mean, also in the combinations that a merge can leave.</summary>
public sealed class StoredLoginTests
{
    /// <summary>As released versions store a user.</summary>
    private const string Released = """
        {"name":"Anna","role":3,"vms":null,"expiresAt":null,"tokenHash":null,
        "links":[{"slot":0,"hash":"first","expiresAt":"2030-01-02T00:00:00+00:00","node":"a"}]}
        """;

    private static readonly DateTimeOffset Now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Dictionary<string, string> _settings = new(StringComparer.Ordinal) { ["account/anna"] = Released };
    private readonly string _token = StoredAccounts.NewSecret("Anna");

    private StoredAccounts Stored => new(TestFacts.Snapshot([.. _settings.Select(s => TestFacts.Setting(TestFacts.A, s.Value, 1, s.Key))]).View);

    private Account Anna => Stored.Find("anna")!;

    private string Hash => StoredAccounts.HashOf(_token);

    [Fact]
    public void A_released_login_stays_valid_and_may_set_one_password()
    {
        _settings["login/anna/0"] = $$"""{"linkHash":"first","tokenHash":"{{Hash}}","expiresAt":"2030-01-31T00:00:00+00:00"}""";
        Assert.True(Stored.MayResetPassword(Stored.Verify(_token, Now)!));

        SetPassword("salt", Hash);
        Assert.False(Stored.MayResetPassword(Stored.Verify(_token, Now)!));
    }

    [Fact]
    public void Further_links_keep_the_password_and_the_released_format()
    {
        SetPassword("salt", "other");
        Account user = Enumerable.Range(0, 30).Aggregate(Anna, (account, i) => account.WithLink($"link-{i}", Now, "a"));
        _settings["account/anna"] = JsonSerializer.Serialize(user, AccountJson.Default.Account);

        Assert.NotNull(Stored.PasswordOf(Anna));
        Assert.Equal([-1, 0, 1, 2, 3, 4, 5, 6, 7], Anna.Links.Select(l => l.Slot).Order());
        Assert.Equal(MembersOf(Released), MembersOf(_settings["account/anna"]));

        // Released nodes refuse a user with a further member, so they cannot bypass the second factor.
        Assert.Contains("totp", MembersOf(JsonSerializer.Serialize(user with { Totp = new("key") }, AccountJson.Default.Account)));

        static string[] MembersOf(string json) => [.. System.Text.Json.Nodes.JsonNode.Parse(json)!.AsObject().Select(member => member.Key)];
    }

    [Fact]
    public void A_new_link_ends_the_former_one_also_between_versions()
    {
        _settings["account/anna"] = Released.Replace("first", Hash, StringComparison.Ordinal);
        Assert.NotNull(Stored.UnusedLink(_token, Now));

        // An older node reads only the expiry of the former link, and does not change it.
        Account renewed = Anna.WithLink("second", Now.AddDays(1), "a"), byOlder = Anna with { Links = Anna.Links.Add(renewed.Links[1]) };
        Assert.True(renewed.Links[0].ExpiresAt < Now);
        _settings["account/anna"] = JsonSerializer.Serialize(byOlder, AccountJson.Default.Account);
        Assert.Null(Stored.UnusedLink(_token, Now));
    }

    [Fact]
    public void The_largest_user_fits_into_a_setting()
    {
        string name = new('n', Account.NameMax);
        var user = new Account(name, Role.Operator, [.. Enumerable.Repeat(new string('v', 64), 16)], Now.AddTicks(1), null, []);
        user = Enumerable.Range(0, 20).Aggregate(user, (account, _) => account.WithLink(Hash, Now.AddTicks(1), new string('a', 32)));
        user = user with { Totp = TotpSecret.Of(TotpSecret.Offer(name, 1, null).Secret) };

        Assert.InRange(JsonSerializer.Serialize(user, AccountJson.Default.Account).Length, 1, SettingFact.ValueBytesMax);
    }

    [Fact]
    public void A_new_user_with_an_old_name_inherits_neither_password_nor_login()
    {
        SetPassword("salt", "other");
        LogIn(8, Hash, Now.AddDays(30));
        Assert.NotNull(Stored.Verify(_token, Now));

        _settings["account/anna"] = Released.Replace("first", "anew", StringComparison.Ordinal);
        Assert.Null(Stored.PasswordOf(Anna));
        Assert.Null(Stored.Verify(_token, Now));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_the_login_that_has_changed_the_password_outlasts_it(bool hasChangedIt)
    {
        LogIn(8, Hash, Now.AddDays(30));
        SetPassword("new salt", hasChangedIt ? Hash : "other");

        Assert.Equal(hasChangedIt, Stored.Verify(_token, Now) is not null);
    }

    [Fact]
    public void An_extension_prolongs_its_login_and_cannot_undo_a_logout()
    {
        SetPassword("salt", "other");
        LogIn(8, Hash, Now.AddDays(-1));
        Assert.Null(Stored.Verify(_token, Now));

        _settings["used/anna/8"] = JsonSerializer.Serialize(new LoginExtension(Hash, Now.AddDays(9)), AccountJson.Default.LoginExtension);
        Assert.Equal(Now.AddDays(9), Stored.Verify(_token, Now)?.ExpiresAt);

        _settings["login/anna/8"] = "";
        Assert.Null(Stored.Verify(_token, Now));
    }

    [Fact]
    public void Logins_fill_a_fixed_number_of_slots_and_then_replace_the_oldest()
    {
        SetPassword("salt", "other");
        for (int i = 0; i < 40; i++)
        {
            LogIn(Stored.SlotForPasswordLogin(Anna), $"{i}", Now.AddMinutes(i));
        }

        Assert.Equal(Enumerable.Range(24, 16).Select(i => $"{i}"), Stored.LoginsOf(Anna).OrderBy(l => l.ExpiresAt).Select(l => l.TokenHash));
        Assert.Equal(2 + StoredAccounts.PasswordLoginsMax, _settings.Count);
    }

    [Fact]
    public void A_stored_hash_is_verified_with_its_own_parameters()
    {
        // Computed with Python's hashlib.pbkdf2_hmac.
        var hash = new PasswordHash(
            "pbkdf2-sha512",
            2,
            "salt",
            "ef2bed9ef0bc70774dcca1f6d3768b417f4a325580fa649e98a1a0f3cb88aee82c8983c3509345df702ae83d5ad90320ba8921b8556b1669b03e84f0f8c5dfef");

        Assert.True(hash.Matches("pass wörd"));
        Assert.False(hash.Matches("pass wörd "));
        Assert.False((hash with { Algorithm = "newer" }).Matches("pass wörd"));
        Assert.False((hash with { Iterations = int.MaxValue }).Matches("pass wörd"));
    }

    [Theory]
    [InlineData(9, false)]
    [InlineData(10, true)]
    [InlineData(128, true)]
    [InlineData(129, false)]
    public void A_password_has_a_limited_length(int length, bool isAccepted) =>
        Assert.Equal(isAccepted, Record.Exception(() => PasswordHash.CheckNew(new string('ä', length))) is null);

    [Fact]
    public async Task Hashes_run_one_at_a_time_and_a_full_queue_refuses()
    {
        using var queue = new HashQueue();
        using var gate = new ManualResetEventSlim();
        int running = 0;
        Task<int>[] waiting = [.. Enumerable.Range(0, HashQueue.Length).Select(_ => queue.RunAsync(Work, default))];
        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => queue.RunAsync(() => 1, default));
        gate.Set();

        Assert.Equal(ErrorCode.Unavailable, refusal.Problem.Code);
        Assert.All(await Task.WhenAll(waiting), together => Assert.Equal(1, together));

        int Work()
        {
            int together = Interlocked.Increment(ref running);
            gate.Wait();
            Interlocked.Decrement(ref running);
            return together;
        }
    }

    private void SetPassword(string salt, string by) => _settings["password/anna"] =
        JsonSerializer.Serialize(new UserPassword("first", PasswordHash.None with { Salt = salt }, by), AccountJson.Default.UserPassword);

    private void LogIn(int slot, string hash, DateTimeOffset end) => _settings[StoredAccounts.LoginSettingOf(Anna, slot)] =
        JsonSerializer.Serialize(new PasswordLogin("salt", hash, end), AccountJson.Default.PasswordLogin);
}
