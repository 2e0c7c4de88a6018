using System.Text.RegularExpressions;

namespace Kcore.Daemon.Findings;

/// <summary>Identifies a finding for as long as its cause lasts, whatever its text and its severity are.</summary>
/// <param name="Check">Name of the check of <c>kctl doctor</c> that reports the problem, such as <c>vms</c>.</param>
/// <param name="Kind">What is wrong, in lower case with hyphens. Clients rely on it, so it must not change.</param>
/// <param name="Object">What it is about, such as <c>vm/db-01</c>. Empty if it is about the node or the cluster.</param>
internal readonly record struct FindingKey(string Check, string Kind, string Object = "")
{
    private const string VmPrefix = "vm/", NodePrefix = "node/";

    /// <summary>Null if the object is no VM.</summary>
    public string? Vm => Object.StartsWith(VmPrefix, StringComparison.Ordinal) ? Object[VmPrefix.Length..] : null;

    /// <summary>Null if the object is no node.</summary>
    public string? Node => Object.StartsWith(NodePrefix, StringComparison.Ordinal) ? Object[NodePrefix.Length..] : null;

    public static string ObjectOfNode(string node) => NodePrefix + node;

    /// <summary>A guest is a VM or a container. A NIC has the name of its guest.</summary>
    public static string ObjectOfGuest(string guest) => "guest/" + guest;
}

/// <summary>Compares texts whose numbers change while their cause lasts.</summary>
internal static partial class FindingText
{
    public static string WithoutNumbers(string text) => Numbers().Replace(text, "#");

    /// <summary>Also removes the word after each number, because a unit or a plural changes with it.</summary>
    public static string WithoutQuantities(string text) => Units().Replace(WithoutNumbers(text), "#");

    /// <summary>Matches numbers that are words, but not digits in names and addresses.</summary>
    [GeneratedRegex(@"(?<![\w.:/-])\d+(\.\d+)?(?![\w:/-]|\.\d)", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex Numbers();

    [GeneratedRegex(@"# \w+", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex Units();
}
