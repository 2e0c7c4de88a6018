using System.Collections.Immutable;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>How much a correction assumes about a command line. The order is from least to most.</summary>
internal enum Assumption
{
    /// <summary>The words have one known meaning, such as <c>vm list</c>.</summary>
    None,

    /// <summary>The line names an object without its kind, and the correction assumes a VM.</summary>
    Kind,

    /// <summary>A word was misspelled, dropped or is ambiguous.</summary>
    Guess,
}

/// <summary>A command line that replaces an invalid one.</summary>
internal sealed record CorrectionStep(ImmutableArray<string> Words, Assumption Assumption)
{
    public static CorrectionStep Translation(ImmutableArray<string> words) => new(words, Assumption.None);

    public static CorrectionStep Guess(ImmutableArray<string> words) => new(words, Assumption.Guess);
}
