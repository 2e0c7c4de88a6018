using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

internal static class Receipts
{
    public static void Write(TextWriter output, ChangeReceipt receipt)
    {
        output.WriteLine(Printable.Of(TextOf(receipt with { Changes = receipt.Changes?.Select(FlagNames.Of).ToImmutableArray() })));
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

    public static string TextOf(ChangeReceipt receipt) => $"{receipt.Verb} {(receipt.Kind == "Backup" ? "Schedule" : receipt.Kind)} "
        + $"'{receipt.Name}'{(receipt.Kind == "Node" && receipt.Name == receipt.Node ? "" : $" on node {receipt.Node}")}"
        + $"{(receipt.Changes is { } changes ? $" (changed: {string.Join(", ", changes)})" : "")}";
}
