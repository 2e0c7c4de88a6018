using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Hosting;

/// <summary>The rule by which <c>./dev bench vms everyday</c> finds leaks.</summary>
public sealed class TrendTests
{
    [Fact]
    public void A_warm_up_that_ends_in_the_first_half_is_no_leak() => Assert.False(Of(round => Math.Min(round, 30)).IsLeak(noise: 0));

    [Fact]
    public void A_step_to_a_plateau_is_no_leak_whenever_it_comes() =>
        Assert.All(Enumerable.Range(0, 60), step => Assert.False(Of(round => round < step ? 10 : 500).IsLeak(noise: 0)));

    [Fact]
    public void Garbage_that_is_collected_is_no_leak_even_if_its_peaks_rise() =>
        Assert.False(Of(round => round % 7 * round).IsLeak(noise: 0));

    [Fact]
    public void Noise_is_no_leak_and_hides_none() => Assert.All(Enumerable.Range(0, 100), seed =>
    {
        var random = new Random(seed);
        Assert.False(Of(_ => random.Next(6)).IsLeak(noise: 2));
        Assert.True(Of(round => round + random.Next(6)).IsLeak(noise: 2));
    });

    [Fact]
    public void One_more_in_each_round_is_a_leak_in_a_run_of_any_length() =>
        Assert.All(Enumerable.Range(Trend.SamplesMin, 100), rounds => Assert.True(Of(round => round, rounds).IsLeak(noise: 2)));

    [Fact]
    public void A_slow_rise_is_a_leak_only_above_the_noise()
    {
        Trend growth = Of(round => round / 5);
        Assert.True(growth.IsLeak(noise: 2));
        Assert.False(growth.IsLeak(noise: 3));
    }

    [Fact]
    public void Too_few_samples_get_no_verdict() => Assert.Throws<ArgumentOutOfRangeException>(() => Of(_ => 0, Trend.SamplesMin - 1));

    private static Trend Of(Func<int, long> sample, int rounds = 60) => Trend.Of([.. Enumerable.Range(0, rounds).Select(sample)]);
}
