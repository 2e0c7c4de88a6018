using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

internal static class Receipts
{
    public static void Write(TextWriter output, ChangeReceipt receipt)
    {
        ChangeReceipt withFlags = receipt with { Changes = receipt.Changes?.Select(FlagNames.Of).ToImmutableArray() };
        output.WriteLine(Printable.Of(TextFor(output, withFlags)));
        if (receipt.ConfirmWithinSeconds is { } seconds)
        {
            output.WriteLine($"The address of this host has moved to the bridge. It moves back in {seconds} s, unless you run: kctl confirm");
        }

        foreach (string warning in receipt.Warnings ?? [])
        {
            output.WriteLine(Printable.Of($"Note: {warning}"));
        }

        foreach (string vm in receipt.Vms ?? [])
        {
            output.WriteLine(Printable.Of($"VM '{vm}' is still on this node: kctl stop vm {vm}; kctl move vm {vm} --to NODE"));
        }
    }

    /// <summary>Warns of names that match no guest.</summary>
    /// <param name="coming">The guests that the same command creates.</param>
    public static void WarnUnmatched(Session session, ChangeReceipt receipt, IEnumerable<string> coming)
    {
        session.Out.Flush();
        foreach (string name in GuestPattern.Unmatched(receipt.Unmatched ?? [], coming) ?? [])
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {receipt.Kind} '{receipt.Name}': '{name}' matches no guest yet"));
        }
    }

    /// <summary>Returns the words of the web UI for a terminal, and otherwise the released text.</summary>
    public static string TextFor(TextWriter output, ChangeReceipt receipt) => (output, receipt.Kind, receipt.Verb) switch
    {
        (TerminalWriter, "Node", "drained") => $"node '{receipt.Name}' is in maintenance mode",
        (TerminalWriter, "Node", "undrained") => $"node '{receipt.Name}' has left maintenance mode",
        (TerminalWriter, "Node", "left") => $"node '{receipt.Name}' has left the cluster",
        _ => TextOf(receipt),
    };

    public static string TextOf(ChangeReceipt receipt) => $"{receipt.Verb} {(receipt.Kind == "Backup" ? "Schedule" : receipt.Kind)} "
        + $"'{receipt.Name}'{(receipt.Kind == "Node" && receipt.Name == receipt.Node ? "" : $" on node {receipt.Node}")}"
        + $"{(receipt.Changes is { } changes ? $" (changed: {string.Join(", ", changes)})" : "")}";
}
