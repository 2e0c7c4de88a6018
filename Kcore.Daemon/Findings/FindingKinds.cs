namespace Kcore.Daemon.Findings;

/// <summary>All kinds of findings, with one file for each <see cref="FindingTopic"/>. Released nodes use the same keys.</summary>
internal static partial class FindingKinds
{
    /// <summary>The check of a kind that all checks have.</summary>
    public const string AnyCheck = "any";

    // This field has no initializer, because the initializers in the other files may run first.
    private static OrderedDictionary<(string Check, string? Name), FindingKind>? _declared;

    // An explicit constructor guarantees that all kinds are declared before a method of this class runs.
    static FindingKinds()
    {
    }

    /// <summary>The kinds of each topic are in the order of their file.</summary>
    public static IEnumerable<FindingKind> All => Declared.Values;

    private static OrderedDictionary<(string Check, string? Name), FindingKind> Declared => _declared ??= [];

    /// <returns>Null for a finding of a newer node.</returns>
    public static FindingKind? Find(string check, string? name) =>
        Declared.GetValueOrDefault((check, name)) ?? Declared.GetValueOrDefault((AnyCheck, name));

    private static FindingKind Declare(FindingKind kind)
    {
        Declared.Add((kind.Check, kind.Name), kind);
        return kind;
    }
}
