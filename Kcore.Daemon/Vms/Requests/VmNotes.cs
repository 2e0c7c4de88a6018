using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using static Kcore.Daemon.Catalog.Errors;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Validates the description and the labels of a VM. Both are short, because every node has those of all VMs. Pure.</summary>
internal static class VmNotes
{
    public const int MaxDescriptionBytes = 300;

    /// <summary>Returns the description as one line. Null if the text is empty.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string? CheckDescription(string? text)
    {
        // People paste text with line breaks, and a block of YAML ends with one.
        string line = string.Join(' ', (text ?? "").Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        return line.Length == 0 ? null
            : line.Any(char.IsControl) ? throw Invalid("description must not contain control characters")
            : Encoding.UTF8.GetByteCount(line) is > MaxDescriptionBytes and var bytes
                ? throw Invalid($"description must have at most {MaxDescriptionBytes} bytes, not {bytes}")
            : line;
    }

    /// <summary>Returns the text of the labels. Null if there are none.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string? CheckLabels(ImmutableSortedDictionary<string, string>? labels) =>
        labels is not null && LabelText.FaultOf(labels) is { } fault ? throw Invalid(fault) : LabelText.Write(labels);

    /// <summary>Returns the text of the labels after a request. Labels are removed first, so a request can remove a key and add it again.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string? Changed(string? labels, SetVmRequest request) =>
        CheckLabels(LabelText.Parse(labels).RemoveRange(request.RemoveLabels ?? []).SetItems(request.Labels ?? LabelText.None));

    /// <summary>Returns labels as the API has them. Null if there are none.</summary>
    public static ImmutableSortedDictionary<string, string>? LabelsIn(string? text) => text is null ? null : LabelText.Parse(text);
}
