using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Reads and writes the labels of a VM as text, such as <c>env=prod,team=shop,web</c>. A label without <c>=</c> has an empty value.</summary>
public static class LabelText
{
    /// <summary>Maximum number of labels of a VM.</summary>
    public const int MaxCount = 16;

    /// <summary>Maximum length of the text of all labels of a VM. It is small, because gossip carries the text to every node.</summary>
    public const int MaxLength = 512;

    /// <summary>Maximum length of a key, and of a value.</summary>
    public const int MaxWordLength = 63;

    public static ImmutableSortedDictionary<string, string> None { get; } = ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal);

    /// <summary>Splits a text into labels, without checking them. If a key occurs twice, the last value counts.</summary>
    public static ImmutableSortedDictionary<string, string> Parse(string? text) => (text ?? "")
        .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        .Select(label => label.Split('=', 2, StringSplitOptions.TrimEntries))
        .Aggregate(None, (labels, parts) => labels.SetItem(parts[0], parts.ElementAtOrDefault(1) ?? ""));

    /// <summary>Returns the text of labels, ordered by key. Null if there are none.</summary>
    public static string? Write(ImmutableSortedDictionary<string, string>? labels) => labels is not { IsEmpty: false } ? null : string.Join(
        ',', labels.OrderBy(l => l.Key, StringComparer.Ordinal).Select(l => string.IsNullOrEmpty(l.Value) ? l.Key : $"{l.Key}={l.Value}"));

    /// <summary>Returns why a VM cannot have these labels. Null if it can.</summary>
    public static string? FaultOf(ImmutableSortedDictionary<string, string> labels) =>
        labels.Select(l => FaultOf(l.Key, l.Value ?? "")).FirstOrDefault(fault => fault is not null)
        ?? (labels.Count > MaxCount ? $"a VM has at most {MaxCount} labels, not {labels.Count}"
            : Write(labels) is { Length: > MaxLength } text ? $"the labels of a VM have at most {MaxLength} characters in all, not {text.Length}"
            : null);

    private static string? FaultOf(string key, string value) =>
        key.Length > MaxWordLength || value.Length > MaxWordLength ? $"the key and the value of a label have at most {MaxWordLength} characters each"
        : key.Length == 0 || !char.IsAsciiLetterOrDigit(key[0]) || !char.IsAsciiLetterOrDigit(key[^1])
            ? $"the key of a label begins and ends with a letter or a digit, unlike '{key}'"
        : !(key + value).All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.' or '/')
            ? $"a label has only the letters a to z, digits, '-', '_', '.' and '/', unlike '{key}={value}'"
        : null;
}
