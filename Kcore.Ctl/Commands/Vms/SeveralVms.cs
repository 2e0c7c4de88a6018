using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Commands that accept the names of several VMs. A failure of one does not stop the others.</summary>
internal static class SeveralVms
{
    public static Argument<string[]> Names() =>
        new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "one or more VMs. If two nodes have a VM with this name: NAME@NODE" };

    /// <param name="given">The names that the user has typed.</param>
    /// <param name="change">Changes one VM.</param>
    /// <param name="wait">Called after the receipt was printed.</param>
    public static ExitCode Change(Session session, IEnumerable<string>? given, Func<string, Reply<VmReceipt>> change, Action<string>? wait = null)
    {
        string[] names = [.. (given ?? []).Select(n => n.Trim()).Where(n => n.Length > 0).Distinct(StringComparer.Ordinal)];
        if (names is [var only])
        {
            VmReceipts.Print(session, change(only));
            wait?.Invoke(only);
            return ExitCode.Done;
        }

        if (names.Length == 0)
        {
            throw CommandFailure.Invalid("name is required", Remedy.ListVms);
        }

        JsonArray changed = [];
        List<(string Name, Problem Problem)> failed = [];
        foreach (string name in names)
        {
            try
            {
                Reply<VmReceipt> receipt = change(name);
                if (session.Format is OutputFormat.Json or OutputFormat.Yaml)
                {
                    changed.Add(JsonNode.Parse(receipt.Json));
                }
                else
                {
                    VmReceipts.Print(session, receipt);
                }

                wait?.Invoke(name);
            }
            catch (ProblemException failure) when (failure.ExitCode != ExitCode.NotReachable)
            {
                failed.Add((name, failure.Problem));
            }
        }

        if (session.Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            session.PrintDocument(changed);
        }

        return failed.Count == 0 ? ExitCode.Done : throw new CommandFailure(
            new Problem(
                ErrorCode.FailedPrecondition,
                $"{failed.Count} of {names.Length} VMs failed: {string.Join(", ", failed.Select(f => f.Name))}",
                [.. failed.Select(f => $"VM '{f.Name}': {f.Problem.Message}")],
                failed is [_, _, ..] && failed.Select(f => f.Problem.Remedy).Distinct().ToArray() is [{ } next] ? next : Remedy.ListVms),
            ExitCode.Partial);
    }
}
