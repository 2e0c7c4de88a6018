using System.Text;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers;

/// <summary>Passes everything on, and keeps the warnings for the next receipt, where scripts and the web UI find them.</summary>
internal sealed class ReceiptWarnings(IReport report) : IReport
{
    private readonly List<string> _warnings = [];

    public void Progress(TransferProgress progress) => report.Progress(progress);

    public void Activity(string text) => report.Activity(text);

    public void Waiting(string text) => report.Waiting(text);

    public void Note(string text) => report.Note(text);

    public void Warn(string text)
    {
        if (!_warnings.Contains(text))
        {
            _warnings.Add(text);
            report.Warn(text);
        }
    }

    /// <summary>Reports an object that has returned with a VM.</summary>
    public void Changed(ChangeReceipt change)
    {
        Note($"{change.Verb} {(change.Kind == "Backup" ? "Schedule" : change.Kind)} '{change.Name}' on node {change.Node}");
        foreach (string warning in change.Warnings ?? [])
        {
            Warn($"{change.Kind} '{change.Name}': {warning}");
        }
    }

    /// <summary>Returns the receipt of a VM with the warnings since the previous call.</summary>
    /// <param name="verb">Replaces that of the receipt.</param>
    public Reply<VmReceipt> AddTo(Reply<VmReceipt> receipt, string? verb = null)
    {
        JsonNode document = JsonNode.Parse(receipt.Json)!;
        document["verb"] = verb ?? receipt.Value.Verb;
        document["warnings"] = new JsonArray([.. _warnings.Concat(receipt.Value.Warnings.OrEmpty()).Select(text => (JsonNode)text)]);
        _warnings.Clear();
        return Reply.Of(Encoding.UTF8.GetBytes(document.ToJsonString()), Replies.Json.VmReceipt);
    }
}
