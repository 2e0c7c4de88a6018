using System.CommandLine;
using System.Runtime.ExceptionServices;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using Kcore.Transfers;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Changes the named VMs, and prints the receipts in that order. A failure of one does not stop the others.</summary>
/// <param name="change">Changes one VM. It runs on a thread of its own.</param>
internal sealed class SeveralVms(Session session, Func<string, Reply<VmReceipt>> change)
{
    /// <summary>Each open request takes a thread and a connection.</summary>
    private const int RequestsMax = 32;

    private readonly Dictionary<string, ProblemException> _failures = [];
    private readonly JsonArray _documents = [];

    /// <summary>True for changes that print their own progress, or that would compete for a drive.</summary>
    public bool IsOneAtATime { get; init; }

    /// <summary>Returns the line that a terminal shows until the receipt of a VM arrives.</summary>
    public Func<string, string>? ProgressOf { get; init; }

    /// <summary>Called for each changed VM, after all receipts have arrived.</summary>
    public Action<string>? Wait { get; init; }

    public static Argument<string[]> Names() =>
        new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "one or more VMs. If two nodes have a VM with this name: NAME@NODE" };

    /// <param name="given">The names that the user has typed.</param>
    public ExitCode Change(IEnumerable<string>? given)
    {
        string[] names = [.. (given ?? []).Select(n => n.Trim()).Where(n => n.Length > 0).Distinct(StringComparer.Ordinal)];
        if (names.Length == 0)
        {
            throw CommandFailure.Invalid("name is required", Remedy.ListVms);
        }

        if (names is [var only])
        {
            VmReceipts.Print(session, Receive(only, () => change(only)));
            Wait?.Invoke(only);
            return ExitCode.Done;
        }

        ExceptionDispatchInfo? end = ChangeAll(names);
        if (session.Format is OutputFormat.Json or OutputFormat.Yaml && (end is null || _documents.Count > 0))
        {
            session.PrintDocument(_documents);
        }

        if (end?.SourceException is ProblemException lost && _failures.Count > 0)
        {
            throw lost.With(lost.Problem with { Details = [.. lost.Problem.Details.OrEmpty(), .. FailureOf(names).Problem.Details] });
        }

        end?.Throw();
        WaitForAll(names);
        return _failures.Count == 0 ? ExitCode.Done : throw FailureOf(names);
    }

    private static bool ConcernsOneVm(ProblemException failure) => failure.ExitCode is not (ExitCode.NotReachable or ExitCode.Interrupted);

    /// <summary>
    /// Returns the first failure that ends the command, such as a lost daemon. No request follows it. Those that were sent before it still
    /// get their receipts.
    /// </summary>
    private ExceptionDispatchInfo? ChangeAll(string[] names)
    {
        var requests = new OrderedWork<string, Reply<VmReceipt>>(names, (name, _) => change(name))
        {
            AtOnce = IsOneAtATime ? 1 : RequestsMax,
            EndsAll = failure => failure is not ProblemException problem || !ConcernsOneVm(problem),
        };
        ExceptionDispatchInfo? end = null;
        foreach ((string name, Func<Reply<VmReceipt>> answer) in requests.Run())
        {
            try
            {
                Print(Receive(name, answer));
            }
            catch (ProblemException failure) when (ConcernsOneVm(failure))
            {
                _failures[name] = failure;
            }
            catch (Exception failure) when (failure is ProblemException or OperationCanceledException)
            {
                end ??= ExceptionDispatchInfo.Capture(failure);
            }
        }

        return end;
    }

    private Reply<VmReceipt> Receive(string name, Func<Reply<VmReceipt>> answer)
    {
        using var progress = new ProgressText(session.Surroundings);
        if (ProgressOf is not null && session.Surroundings.IsErrorTerminal)
        {
            progress.Show(ProgressOf(name));
        }

        return answer();
    }

    private void Print(Reply<VmReceipt> receipt)
    {
        if (session.Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            _documents.Add(JsonNode.Parse(receipt.Json));
        }
        else
        {
            VmReceipts.Print(session, receipt);
        }
    }

    private void WaitForAll(string[] names)
    {
        foreach (string name in names.Where(name => !_failures.ContainsKey(name)))
        {
            try
            {
                Wait?.Invoke(name);
            }
            catch (ProblemException failure) when (ConcernsOneVm(failure))
            {
                _failures[name] = failure;
            }
        }
    }

    private CommandFailure FailureOf(string[] names)
    {
        string[] failed = [.. names.Where(_failures.ContainsKey)];
        Remedy?[] remedies = [.. failed.Select(name => _failures[name].Problem.Remedy).Distinct()];
        Remedy? common = failed.Length > 1 && remedies.Length == 1 ? remedies[0] : null;
        var problem = new Problem(
            ErrorCode.FailedPrecondition,
            $"{failed.Length} of {names.Length} VMs failed: {string.Join(", ", failed)}",
            [.. failed.Select(name => $"VM '{name}': {_failures[name].Problem.Message}")],
            common ?? Remedy.ListVms);
        return new CommandFailure(problem, ExitCode.Partial);
    }
}
