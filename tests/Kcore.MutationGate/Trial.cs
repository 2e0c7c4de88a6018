using System.Collections.Immutable;
using System.Text.RegularExpressions;

namespace Kcore.MutationGate;

/// <summary>Result of a mutation.</summary>
internal enum Verdict
{
    /// <summary>A test failed.</summary>
    Caught,

    /// <summary>Every suite passed, so a test is missing.</summary>
    Survived,

    /// <summary>The text is not in the sources exactly once, or the result does not compile. The mutation must be updated.</summary>
    NotApplied,
}

/// <summary>Result of one suite for one mutation.</summary>
/// <param name="Test">The test that failed, or null when all passed.</param>
/// <param name="Seed">The seed of a failed simulation, if the failure names one.</param>
/// <param name="Text">The first line of the failure.</param>
/// <param name="IsEnded">False if the suite was stopped at its time limit.</param>
internal sealed partial record SuiteAnswer(Suite Suite, string? Test, int? Seed, string Text, TimeSpan Took, bool IsEnded = true)
{
    public bool IsCatch => Test is not null;

    /// <summary>The full name of the method that failed. Null if no single test has failed, for example because the process died.</summary>
    public string? Method => Test is { } name && name.StartsWith(Suite.Project + ".", StringComparison.Ordinal) ? name.Split('(')[0] : null;

    /// <summary>Parses the output of <see cref="SuiteRunner"/>.</summary>
    /// <exception cref="MutationException">The suite could not run.</exception>
    public static SuiteAnswer Of(Suite suite, ChildOutcome outcome, TimeSpan limit, TimeSpan took)
    {
        string[] lines = outcome.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        int at = Array.FindIndex(lines, line => line.StartsWith("FAILED ", StringComparison.Ordinal));
        if (at >= 0)
        {
            string text = at + 1 < lines.Length ? lines[at + 1] : "";
            Match seed = SeedPattern().Match(string.Join('\n', lines[at..Math.Min(lines.Length, at + 6)]));
            return new SuiteAnswer(suite, lines[at]["FAILED ".Length..], seed.Success ? int.Parse(seed.Groups["seed"].Value) : null, text, took);
        }

        return outcome.ExitCode switch
        {
            0 => new SuiteAnswer(suite, null, null, lines is [.., var last] ? last : "", took),

            // A busy machine also causes timeouts, so a timeout does not prove that the bug was caught.
            null => new SuiteAnswer(suite, null, null, $"stopped after {limit.TotalSeconds:0} s", took, IsEnded: false),
            2 => throw new MutationException($"{suite}: no test was found or none passed"),
            _ => new SuiteAnswer(suite, "(the process died)", null, lines is [var first, ..] ? first : $"exit code {outcome.ExitCode}", took),
        };
    }

    [GeneratedRegex(@"\bseed:? (?<seed>\d+)", RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase, matchTimeoutMilliseconds: 1000)]
    private static partial Regex SeedPattern();
}

/// <summary>One mutation with the results of all its suites.</summary>
internal sealed record Trial(Mutation Mutation, Verdict Verdict, ImmutableArray<SuiteAnswer> Answers, string Text)
{
    public SuiteAnswer? Catch => Answers.FirstOrDefault(answer => answer.IsCatch);

    public double Seconds => Answers.Sum(answer => answer.Took.TotalSeconds);
}
