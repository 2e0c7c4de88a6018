using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Tests.Architecture;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed partial class FindingSentenceTests
{
    [Theory]
    [InlineData("clock", "wrong", "the clock is 2 hours ahead", "The clock is 2 hours ahead.")]
    [InlineData("clock", "wrong", "", "")]
    [InlineData("vms", "unprotected", "VM db is not protected.", "VM db is not protected.")]
    [InlineData("memory", "overcommitted", "3 VMs have 6 GiB of memory", "3 VMs have 6 GiB of memory.")]
    [InlineData("fights", "changed-back", "DriftFight: kbr-lan is changed back", "Cause: kbr-lan is changed back.")]
    [InlineData("cluster", "conflict", "ClusterConflict: another cluster has the key", "Another cluster has the key.")]
    [InlineData("vms", "not-running", "VM db lacks its device (kctl get nics)", "VM db lacks its device (kctl get nics).")]
    [InlineData("cluster", "not-joined", "no address: kctl node remove b", "No address: kctl node remove b")]
    [InlineData("fans", "of-a-newer-node", "fan0 is broken", "Cause: fan0 is broken")]
    public void A_text_becomes_a_sentence_in_which_names_keep_their_case(string check, string kind, string text, string sentence) =>
        Assert.Equal(sentence, FindingSentence.Of(FindingKinds.Find(check, kind), text));

    [Fact]
    public void The_nodes_precede_the_text() => Assert.Equal(
        "Node a: kbr-lan is changed back.", FindingSentence.Of(FindingKinds.ChangedBack, "DriftFight: kbr-lan is changed back", "node a"));

    /// <summary>
    /// Reads the literals of the methods that create findings, and of the methods that they call for a string. A cause that a loop has
    /// stored before is out of reach.
    /// </summary>
    [Fact]
    public void No_text_has_a_command_or_an_inner_term()
    {
        var pending = new Queue<MethodBase>(typeof(Finding).Assembly.GetTypes().SelectMany(TypeReferences.MethodsOf)
            .Where(method => TypeReferences.OperandsIn(method).Any(IsFactory)));
        HashSet<MethodBase> seen = [.. pending];
        List<string> texts = [];
        while (pending.TryDequeue(out MethodBase? method))
        {
            texts.AddRange(TextsIn(method).Select(text => $"{text} [{method.DeclaringType}.{method.Name}]"));
            foreach (MethodInfo called in TypeReferences.OperandsIn(method).OfType<MethodInfo>().Where(IsTextOfDaemon).Where(seen.Add))
            {
                pending.Enqueue(called);
            }
        }

        Assert.Contains(texts, text => text.Contains("10 to 30 times slower", StringComparison.Ordinal));
        string[] faults = [.. texts.Where(text => Command().IsMatch(text) || InnerTerm().IsMatch(text))];
        Assert.True(faults is [], string.Join('\n', faults));
    }

    /// <summary>Returns the strings that a method builds, with # for each value. Omits remedies and texts for the doctor.</summary>
    private static List<string> TextsIn(MethodBase method)
    {
        List<string> texts = [], parts = [];
        foreach (object operand in TypeReferences.OperandsIn(method))
        {
            if (operand is string literal)
            {
                parts.Add(literal);
            }
            else if (EndsString(operand))
            {
                texts.Add(string.Join('#', parts));
                parts.Clear();
            }
            else if (TakesCommand(operand))
            {
                // The argument is the last literal, or else the string that was completed last.
                List<string> last = parts.Count > 0 ? parts : texts;
                last.RemoveRange(Math.Max(0, last.Count - 1), Math.Min(1, last.Count));
            }
        }

        return [.. texts, .. parts];
    }

    private static bool IsFactory(object operand) =>
        operand is MethodInfo method && method.DeclaringType == typeof(FindingKind) && method.ReturnType == typeof(Finding);

    private static bool IsTextOfDaemon(MethodInfo method) =>
        method.Module == typeof(Finding).Module && method.ReturnType == typeof(string);

    private static bool EndsString(object operand) =>
        operand is MethodInfo { Name: nameof(DefaultInterpolatedStringHandler.ToStringAndClear) }
        || (operand is MethodInfo { Name: "Concat" or "Create" } method && method.DeclaringType == typeof(string));

    private static bool TakesCommand(object operand) =>
        operand is MethodInfo { Name: nameof(Finding.WithHint) or $"set_{nameof(Finding.TextInCheck)}" }
        || (operand is MethodInfo { Name: nameof(Remedy.Run) or nameof(Remedy.Declare) } method && method.DeclaringType == typeof(Remedy));

    [GeneratedRegex(
        @"\b(kctl|systemctl|journalctl|apt(-get)?|modprobe|sysctl|tcpdump|arping) \S|\bkcored recover|\b(ping|nft|iptables|df|du) [-#]"
            + @"|\bip (-|link|address|route)",
        RegexOptions.ExplicitCapture,
        matchTimeoutMilliseconds: 5000)]
    private static partial Regex Command();

    [GeneratedRegex(
        @"\b(takeover|guard|stands still|refill|kept disk|enlarge|processors?|cards?|screen|patience|room|alone|data plane|its copy)\b",
        RegexOptions.ExplicitCapture,
        matchTimeoutMilliseconds: 5000)]
    private static partial Regex InnerTerm();
}
