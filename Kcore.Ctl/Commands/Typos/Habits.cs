using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>
/// Decides whether kctl runs the correction of an invalid command line, such as <c>kctl vm list</c>, instead of suggesting it.
/// It runs only if the correction is no guess, and if the command only reads.
/// </summary>
internal static class Habits
{
    /// <summary>The commands and groups of commands that change nothing.</summary>
    private static readonly string[][] Reading =
        [["get"], ["describe"], ["status"], ["logs"], ["events"], ["top"], ["version"], ["cluster", "status"]];

    /// <summary>The kinds of <c>kctl describe</c>. The first one that has the name counts, and the NIC of a VM has its name.</summary>
    private static readonly string[] Described = ["vm", "network", "node", "schedule", "group", "nic"];

    /// <param name="connect">Returns the client that looks up the kind of a name.</param>
    /// <returns>The valid command line, or null if it must not run without the user.</returns>
    public static ImmutableArray<string>? Translate(Command root, ImmutableArray<string> words, Func<KcoreClient> connect)
    {
        if (Correction.Find(root, words) is not { Assumption: not Assumption.Guess } found
            || !Reading.Any(command => found.Words.AsSpan().StartsWith(command)))
        {
            return null;
        }

        if (found is not { Assumption: Assumption.Kind, Words: ["describe", "vm", ..] })
        {
            return found.Words;
        }

        string name = root.Parse(found.Words).GetValue<string?>("NAME") ?? "";
        return found.Words.SetItem(1, KindOf(name, connect));
    }

    /// <summary>If no kind has the name, or if the daemon refuses, <c>kctl describe vm</c> reports that.</summary>
    private static string KindOf(string name, Func<KcoreClient> connect)
    {
        try
        {
            KcoreClient client = connect();
            return Described.FirstOrDefault(kind => ObjectNames.Existing(client, kind).Contains(name)) ?? "vm";
        }
        catch (Exception e) when (e is ProblemException or OperationCanceledException)
        {
            return "vm";
        }
    }
}
