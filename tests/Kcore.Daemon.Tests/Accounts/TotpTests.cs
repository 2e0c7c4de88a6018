using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Accounts;

public sealed class TotpTests
{
    [Fact]
    public async Task A_code_of_oathtool_is_valid_in_its_step_and_the_two_neighbours()
    {
        var random = new Random(6238);
        for (int i = 0; i < 50; i++)
        {
            string key = random.GetString("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", 32);
            long time = random.NextInt64(100, 20_000_000_000), step = time / 30;
            string code = await new Authenticator(key).CodeAtAsync(time);

            Assert.Equal(
                [null, step, step, step, null],
                Enumerable.Range(-2, 5).Select(n => TotpSecret.Of(key).StepOf(code, DateTimeOffset.FromUnixTimeSeconds(time + (30 * n)))));
            Assert.Throws<RefusedException>(() => TotpSecret.Of(key[1..] + (char)random.Next('[', char.MaxValue)));
        }
    }

    /// <summary>The example is from appendix B of RFC 6238.</summary>
    [Theory]
    [InlineData("081804", true)]
    [InlineData(" 081 804\n", true)]
    [InlineData("81804", false)]
    [InlineData("+81804", false)]
    [InlineData("0081804", false)]
    [InlineData("", false)]
    public void A_code_has_six_digits_and_any_blanks(string code, bool isRight) => Assert.Equal(
        isRight,
        TotpSecret.Of("GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ").StepOf(code, DateTimeOffset.FromUnixTimeSeconds(1_111_111_109)).HasValue);

    [Theory]
    [InlineData(null, "anna%20%28cluster%2003f0c9a5%29")]
    [InlineData("https://kcore.example.org:8443", "anna%20%28kcore.example.org%2C%20cluster%2003f0c9a5%29")]
    [InlineData("https://[2001:db8::1]", "anna%20%28cluster%2003f0c9a5%29")]
    public void The_label_names_the_cluster(string? url, string label)
    {
        TotpOffer offer = TotpSecret.Offer("anna", new UInt128(1, 0x2e1f0000_03f0c9a5), url);

        Assert.Equal($"otpauth://totp/Kcore:{label}?secret={offer.Secret}&issuer=Kcore", offer.Link);
    }

    [Fact]
    public void A_day_of_guessing_has_few_attempts_and_delays_no_other_user()
    {
        var limiter = new LoginLimiter();

        Assert.InRange(Enumerable.Range(0, 86_400).Count(s => limiter.AdmitCode("a", TimeSpan.FromSeconds(s)) == TimeSpan.Zero), 288, 300);
        Assert.Equal(TimeSpan.Zero, limiter.AdmitCode("b", TimeSpan.FromDays(1)));
    }

    [Fact]
    public void A_day_of_failed_logins_leaves_few_events_which_count_the_others()
    {
        var budget = new EventBudget();
        string[] events = [.. Enumerable.Range(0, 86_400).Select(s => budget.Take("failed", TimeSpan.FromSeconds(s))).OfType<string>()];

        Assert.Equal((EventBudget.Burst + 23, "failed"), (events.Length, events[0]));
        Assert.StartsWith("failed, after 3599 more of this kind. For up to an hour", events[^1], StringComparison.Ordinal);
    }
}
