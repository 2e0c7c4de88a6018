using Kcore.Contracts;

namespace Kcore.Daemon.Findings;

/// <summary>
/// A problem. The class that knows it creates the finding. <c>kctl status</c>, <c>kctl doctor</c>, alerts, metrics, events and the web UI show it.
/// </summary>
/// <param name="Severity">A failure makes <c>kctl status</c> report the node as degraded. A warning does not.</param>
/// <param name="Cause">
/// What is wrong, with the names and numbers that it involves. It is a clause that begins with a word, not with a name, because the
/// details for people show it with a capital. See <see cref="FindingKind.MayBeginWithName"/> for exceptions.
/// </param>
/// <param name="Next">One complete command that repairs the problem or shows more about it. Null selects the command of the check.</param>
internal sealed record Finding(FindingKey Key, Severity Severity, string Cause, Remedy? Next = null)
{
    /// <summary>In <see cref="Text"/>, a punctuation mark and a space are between the cause and the advice.</summary>
    public const int SeparatorLength = 2;

    public string Cause { get; init; } = ShownUrl.Of(Cause);

    /// <summary>What a person should do, in words. Null if <see cref="Next"/> says it all, or if a quoted cause has it.</summary>
    public string? Advice { get; private init; }

    /// <summary>Code, cause and advice in one line. Stored acknowledgements hash it, so a change ends those of a warning.</summary>
    public string Text => Kind?.Prefix + Wording;

    /// <summary>Null for a finding of a newer node.</summary>
    public FindingKind? Kind => FindingKinds.Find(Key.Check, Key.Kind);

    /// <summary>
    /// The objects that the finding is about, in the form of <see cref="FindingKey.Object"/>. It has each guest that a text or the command
    /// names. Null if these are unknown: see <see cref="FindingKind.ListsAllGuests"/>.
    /// </summary>
    public IReadOnlyList<string>? Involves { get; init; }

    public string Check => Key.Check;

    public FindingNature Nature { get; init; }

    /// <summary>The affected VMs. By default, the VM of the key.</summary>
    public IReadOnlyList<string> Vms { get => field ?? (Key.Vm is { } vm ? [vm] : []); init; }

    /// <summary>The text below the name of the check, which already says what the finding is about. The same as <see cref="Text"/> unless it is set.</summary>
    public string TextInCheck { get => ShownUrl.Of(field) ?? Text; init; }

    /// <summary>
    /// Each node derives this finding from its own view of the cluster. All other findings are published, so that the other nodes show them.
    /// </summary>
    public bool IsClusterWide { get; init; }

    private char Punctuation { get; init; }

    private string Wording => Advice is null ? Cause : $"{Cause}{Punctuation} {Advice}";

    /// <param name="punctuation">Follows the cause in <see cref="Text"/>.</param>
    public Finding WithAdvice(string? advice, char punctuation = ';') =>
        this with { Advice = ShownUrl.Of(advice), Punctuation = punctuation };

    /// <summary>Adds nodes to <see cref="Involves"/>.</summary>
    public Finding WithNodes(params IEnumerable<string> nodes) => Involving(nodes.Select(FindingKey.ObjectOfNode));

    /// <summary>Adds VMs, containers or their NICs to <see cref="Involves"/>.</summary>
    public Finding WithGuests(params IEnumerable<string> guests) => Involving(guests.Select(FindingKey.ObjectOfGuest));

    /// <summary>Adds a further step that only <c>kctl doctor</c> shows. Unlike the text, it may contain a command.</summary>
    public Finding WithHint(string hint) => this with { TextInCheck = $"{TextInCheck}; {hint}" };

    /// <summary>Marks findings as <see cref="IsClusterWide"/>.</summary>
    public static IEnumerable<Finding> ClusterWide(IEnumerable<Finding> findings) => findings.Select(f => f with { IsClusterWide = true });

    /// <summary>Makes one finding of several with the same key. Different advice stays beside its cause.</summary>
    public static Finding Merged(IReadOnlyList<Finding> same)
    {
        Finding worst = same.MaxBy(f => f.Severity)!;
        bool areKnown = same.All(f => f.Involves is not null);
        Finding merged = worst with
        {
            TextInCheck = Joined(same.Select(f => f.TextInCheck)),
            Involves = areKnown ? [.. same.SelectMany(f => f.Involves!).Distinct(StringComparer.Ordinal)] : null,
        };
        return same.All(f => f.Wording == worst.Wording)
            ? merged
            : merged with { Cause = Joined(same.Select(f => f.Wording)), Advice = null };
    }

    /// <summary>Compares the lists by their content, so that a problem which is found again is equal to the last one.</summary>
    public bool Equals(Finding? other) => other is not null
        && (Key, Severity, Cause, Advice, Punctuation, Next, Nature, TextInCheck, IsClusterWide) == (other.Key, other.Severity,
            other.Cause, other.Advice, other.Punctuation, other.Next, other.Nature, other.TextInCheck, other.IsClusterWide)
        && Vms.SequenceEqual(other.Vms, StringComparer.Ordinal)
        && (Involves is null ? other.Involves is null : other.Involves?.SequenceEqual(Involves, StringComparer.Ordinal) == true);

    public override int GetHashCode() => HashCode.Combine(Key, Cause);

    private static string Joined(IEnumerable<string> texts)
    {
        const int TextsMax = 5;
        string[] all = [.. texts.Distinct(StringComparer.Ordinal)];
        return string.Join("; ", all.Take(TextsMax)) + (all.Length > TextsMax ? $"; and {all.Length - TextsMax} more" : "");
    }

    private Finding Involving(IEnumerable<string> objects) =>
        Involves is null ? this : this with { Involves = [.. Involves.Union(objects, StringComparer.Ordinal)] };
}

internal enum Severity
{
    Warning,
    Failure,
}

/// <summary>The numbers are part of the wire format.</summary>
internal enum FindingNature
{
    /// <summary>It lasts until it is solved.</summary>
    Problem = 0,

    /// <summary>Kcore works as it should, or is repairing it. It causes no alert.</summary>
    Note = 1,

    /// <summary>It has happened, and is shown for some time. Its alert has no end.</summary>
    Event = 2,
}

/// <summary>Knows lasting problems of one kind. Each module registers its sources as services.</summary>
internal interface IFindingSource
{
    /// <summary>The problems at this moment. It is read for each report, so it must be cheap and must not block.</summary>
    IEnumerable<Finding> Findings { get; }
}
