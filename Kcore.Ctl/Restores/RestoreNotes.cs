using System.Text;
using System.Text.Json.Nodes;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Restores;

/// <summary>
/// Reports what a restore does besides the VM, and what cannot return. JSON and YAML have the warnings in the receipt, where the web page finds them.
/// </summary>
internal sealed class RestoreNotes(Session session)
{
    private readonly List<string> _warnings = [];

    public void Warn(string text)
    {
        _warnings.Add(text);
        if (session.Format is not (OutputFormat.Json or OutputFormat.Yaml))
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {text}"));
        }
    }

    /// <param name="receipt">The receipt for another object, in the JSON of the daemon.</param>
    public void Changed(byte[] receipt)
    {
        Contracts.ChangeReceipt change = Replies.Read(receipt, Replies.Json.ChangeReceipt);
        if (session.IsText)
        {
            session.Out.WriteLine(Printable.Of(Receipts.TextOf(change)));
            session.Out.Flush();
        }

        foreach (string warning in change.Warnings ?? [])
        {
            Warn($"{change.Kind} '{change.Name}': {warning}");
        }
    }

    /// <summary>Returns the receipt of a VM with the warnings that were not printed yet.</summary>
    public byte[] AddTo(byte[] receipt)
    {
        if (session.IsText || _warnings.Count == 0)
        {
            return receipt;
        }

        JsonNode document = JsonNode.Parse(receipt)!;
        document["warnings"] = new JsonArray([.. _warnings.Concat(VmReceipts.Read(receipt).Warnings.OrEmpty()).Select(text => (JsonNode)text)]);
        return Encoding.UTF8.GetBytes(document.ToJsonString());
    }
}
