using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Hashes of findings, so short that one setting has those of 500 nodes. They are stored, so they must not change.</summary>
internal static class FindingMarks
{
    /// <summary>The catalog has only the beginning of a long text, and all nodes must compute the same mark.</summary>
    private const int TextLength = 200;

    private const int HashBytes = 3;

    /// <summary>Stays the same while the cause lasts.</summary>
    public static string OfKey(FindingInfo finding) => Hash(finding, "");

    /// <summary>Also changes with the severity and the text, but not with its numbers and their units.</summary>
    public static string OfContent(FindingInfo finding)
    {
        string text = FindingText.WithoutQuantities(finding.OwnText ?? finding.Text);

        // A finding of the cluster, such as late backups, only counts its VMs. One of a node is about the host, whichever VMs it has.
        string vms = finding.Node is null ? Joined((finding.Vms ?? []).Select(vm => vm.Name)) : "";
        return Hash(finding, finding.Severity + text[..Math.Min(text.Length, TextLength)] + vms);
    }

    public static string Joined(IEnumerable<string> marks) =>
        string.Join(' ', marks.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal));

    public static string[] Split(string? marks) => marks?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? [];

    private static string Hash(FindingInfo finding, string content)
    {
        (string? node, FindingKey key) = FindingInfos.KeyOf(finding);
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', node, key.Check, key.Kind, key.Object, content)));
        return Base64Url.EncodeToString(hash.AsSpan(0, HashBytes));
    }
}
