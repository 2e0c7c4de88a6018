using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;

namespace Kcore.MutationGate;

/// <summary>Tries the mutations, several at once.</summary>
internal sealed class Gate(GateOptions options, string repository, CancellationToken token)
{
    private readonly ConcurrentDictionary<string, Lazy<Task<ProjectCompiler>>> _compilers = new();
    private readonly string _work = Path.GetFullPath(Path.Combine(repository, options.Out, "mutations"));

    /// <summary>
    /// Finds mutations whose text is no longer in the sources. It checks all mutations, because a stale one would
    /// otherwise be noticed only when it is tried.
    /// </summary>
    public ImmutableArray<string> FindStale(IEnumerable<Mutation> mutations)
    {
        List<string> stale = [];
        foreach (IGrouping<string, Mutation> project in mutations.GroupBy(mutation => mutation.Project))
        {
            ProjectSources sources = new(Path.Combine(repository, project.Key));
            foreach (Mutation mutation in project)
            {
                try
                {
                    sources.Change(mutation.Edits);
                }
                catch (MutationException impossible)
                {
                    stale.Add($"{mutation.FullName} does not apply: {impossible.Message}");
                }
            }
        }

        return [.. stale];
    }

    /// <summary>
    /// Runs the tests that have caught a mutation with projects that were compiled here without a change, because a test that
    /// fails then proves nothing. Returns the failures.
    /// </summary>
    public async Task<ImmutableArray<string>> CheckUnchangedAsync(ImmutableArray<MutationFolder> folders, ImmutableArray<Trial> trials)
    {
        ConcurrentBag<string> wrong = [];
        var runs =
            from folder in folders
            let projects = folder.Mutations.Select(mutation => mutation.Project).Distinct().Order(StringComparer.Ordinal).ToImmutableArray()
            from catches in trials.Where(trial => trial.Mutation.Group == folder.Name).Select(trial => trial.Catch).OfType<SuiteAnswer>().GroupBy(c => c.Suite)
            let tests = catches.Select(c => c.Method).Distinct().ToArray()
            let suite = tests.Contains(null) ? catches.Key : catches.Key with { Contains = [.. tests.OfType<string>()] }
            select (folder, projects, suite, number: folder.Suites.IndexOf(catches.Key));
        await ForEachAsync(runs, async run =>
        {
            string place = Path.Combine(_work, "unchanged", $"{run.folder.Name}-{run.number}");
            foreach (string project in run.projects)
            {
                (await CompilerAsync(project)).Compile([], place, token);
            }

            // Every suite has to end here, also on a machine with other load.
            SuiteAnswer answer = await AskAsync(run.folder, run.suite, place, options.Limit * 4);
            Console.WriteLine(
                $"unchanged: {run.folder.Name}, {run.suite.Project}: {(answer.IsCatch ? "FAILS" : answer.Text)}, {answer.Took.TotalSeconds:0.0} s");
            if (answer.IsCatch || !answer.IsEnded)
            {
                wrong.Add($"{run.suite} does not pass without any mutation: {answer.Test} {answer.Text}");
            }
        });
        return [.. wrong.Order(StringComparer.Ordinal)];
    }

    public async Task<ImmutableArray<Trial>> TryAllAsync(ImmutableArray<MutationFolder> folders)
    {
        ConcurrentBag<Trial> trials = [];
        await ForEachAsync(folders.SelectMany(folder => folder.Mutations.Select(mutation => (folder, mutation))), async pair =>
        {
            Trial trial = await TryAsync(pair.folder, pair.mutation);
            trials.Add(trial);
            Console.WriteLine($"{trial.Verdict,-10} {trial.Mutation.FullName} ({trial.Seconds:0.0} s) {trial.Catch?.Test ?? trial.Text}");
        });
        return [.. trials.OrderBy(trial => trial.Mutation.FullName, StringComparer.Ordinal)];
    }

    private async Task<Trial> TryAsync(MutationFolder folder, Mutation mutation)
    {
        string place = Path.Combine(_work, mutation.Group, mutation.Name);
        try
        {
            (await CompilerAsync(mutation.Project)).Compile(mutation.Edits, place, token);
            List<SuiteAnswer> answers = [];
            foreach (Suite suite in folder.Suites.Where(suite => mutation.Suites.IsEmpty || mutation.Suites.Contains(suite.Project)))
            {
                MutationFolder narrowed = folder with { Environment = folder.Environment.SetItems(mutation.FirstTry) };
                SuiteAnswer? quick = mutation.FirstTry.IsEmpty ? null : await AskAsync(narrowed, suite, place, options.Limit);
                answers.Add(quick is { IsCatch: true } ? quick : await AskAsync(folder, suite, place, options.Limit));
                if (answers[^1].IsCatch && !options.IsEverySuite)
                {
                    break;
                }
            }

            bool isCaught = answers.Any(answer => answer.IsCatch);
            return new Trial(mutation, isCaught ? Verdict.Caught : Verdict.Survived, [.. answers], isCaught ? "" : string.Join(", ", answers.Select(answer => answer.Text).Distinct()));
        }
        catch (MutationException impossible)
        {
            return new Trial(mutation, Verdict.NotApplied, [], impossible.Message);
        }
        finally
        {
            if (Directory.Exists(place))
            {
                Directory.Delete(place, recursive: true);
            }
        }
    }

    private async Task<SuiteAnswer> AskAsync(MutationFolder folder, Suite suite, string place, TimeSpan limit)
    {
        string output = Path.Combine(repository, "tests", suite.Project, "bin", options.Configuration, $"net{Environment.Version.Major}.{Environment.Version.Minor}");
        long start = Stopwatch.GetTimestamp();
        ChildOutcome outcome = await Child.RunAsync(
            "dotnet",
            [typeof(Program).Assembly.Location, Program.SuiteWord, Path.Combine(output, suite.Project + ".dll"), place, .. suite.Contains],
            output,
            limit,
            token,
            folder.Environment);
        return SuiteAnswer.Of(suite, outcome, limit, Stopwatch.GetElapsedTime(start));
    }

    private Task<ProjectCompiler> CompilerAsync(string project) => _compilers.GetOrAdd(
        project,
        name => new Lazy<Task<ProjectCompiler>>(() => ProjectCompiler.OfAsync(repository, name, options.Configuration, token))).Value;

    private Task ForEachAsync<T>(IEnumerable<T> items, Func<T, Task> body) => Parallel.ForEachAsync(
        items,
        new ParallelOptions { MaxDegreeOfParallelism = options.Jobs, CancellationToken = token },
        async (item, _) => await body(item));
}
