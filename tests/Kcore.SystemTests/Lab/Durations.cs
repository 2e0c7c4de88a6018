using System.Globalization;

namespace Kcore.SystemTests.Lab;

/// <summary>
/// Tests report how fast the cluster has reacted, but never assert it. <c>./dev bench reactions</c> runs the tests with this trait one at a time, and
/// compares the durations with their goals.
/// </summary>
internal static class Durations
{
    public const string Bench = "Bench", Reactions = "reactions";

    /// <param name="name">A name in <c>bench/reactions/goals</c>.</param>
    public static void Took(this ITestOutputHelper output, string name, TimeSpan duration) =>
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"took {name} {duration.TotalSeconds:0.000} s"));
}
