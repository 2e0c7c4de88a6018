namespace Kcore.MutationGate;

/// <summary>Options of the command line.</summary>
internal sealed record GateOptions
{
    public const string Usage =
        """
        Kcore.MutationGate [--filter WORD] [--except WORD] [--every-suite] [--configuration C] [--out DIR] [--jobs N] [--limit SECONDS]

        Adds each bug of tests/Kcore.Mutations to a copy of the sources and runs its suites. If no test detects a bug,
        a test is missing. The solution must have been built before.

        --filter WORD      try all mutations whose folder/name contains the word, or one of several with commas between
                           them; / tries every mutation (default: only mutations that are tried by default)
        --except WORD      leave out the mutations that --filter WORD would try; without --filter, try all others
        --every-suite      run all suites, also after one has caught the bug
        --configuration C  Debug or Release (default Debug)
        --out DIR          directory for compiled mutations, mutations.txt and the .trx file (default out/test)
        --jobs N           mutations that are tried at the same time (default: one per core)
        --limit SECONDS    processor time of one suite for one mutation (default 120)
        """;

    public string Filter { get; private init; } = "";

    public string Except { get; private init; } = "";

    public bool IsEverySuite { get; private init; }

    public string Configuration { get; private init; } = "Debug";

    public string Out { get; private init; } = Path.Combine("out", "test");

    public int Jobs { get; private init; } = Environment.ProcessorCount;

    public TimeSpan Limit { get; private init; } = TimeSpan.FromSeconds(120);

    /// <summary>Whether to try a mutation.</summary>
    public bool Wants(Mutation mutation) =>
        (Filter.Length > 0 ? Matches(mutation, Filter) : Except.Length > 0 || mutation.IsByDefault) && !Matches(mutation, Except);

    /// <summary>Returns null if the arguments are invalid.</summary>
    public static GateOptions? Parse(string[] arguments)
    {
        var options = new GateOptions();
        for (int i = 0; i < arguments.Length; i++)
        {
            string? value = i + 1 < arguments.Length ? arguments[i + 1] : null;
            GateOptions? next = (arguments[i], value) switch
            {
                ("--every-suite", _) => options with { IsEverySuite = true },
                ("--filter", { } word) => options with { Filter = word },
                ("--except", { } word) => options with { Except = word },
                ("--configuration", { } name) => options with { Configuration = name },
                ("--out", { } folder) => options with { Out = folder },
                ("--jobs", { } number) when int.TryParse(number, out int jobs) && jobs > 0 => options with { Jobs = jobs },
                ("--limit", { } number) when int.TryParse(number, out int seconds) && seconds > 0 =>
                    options with { Limit = TimeSpan.FromSeconds(seconds) },
                _ => null,
            };
            if (next is null)
            {
                return null;
            }

            i += arguments[i] == "--every-suite" ? 0 : 1;
            options = next;
        }

        return options;
    }

    private static bool Matches(Mutation mutation, string words) =>
        words.Split(',', StringSplitOptions.RemoveEmptyEntries).Any(word => mutation.FullName.Contains(word, StringComparison.Ordinal));
}
