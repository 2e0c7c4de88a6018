using Kcore.Bench.Faults;
using Kcore.TestKit;

// Injects faults into a cluster with guests and records whether `kctl status` and `kctl doctor` name the cause. Then it
// checks healthy hosts for false alarms. Without a word, it runs both parts.
if (args is ["compare", { } first, { } second])
{
    return Recording.Compare(first, second) ? 0 : 1;
}

const string Description = "Checks the diagnosis of faults. 'compare BEFORE AFTER' compares two directories of --record.";
var (words, only, rounds, table, directory) = ProgramArguments.Read(args, Description, line => (
    line.Parts("faults, healthy, or both (default)", "faults", "healthy"),
    line.Text("--only", "Only the cases whose name contains one of these comma-separated words") ?? "",
    line.Number("--rounds", 20, "Checks of each healthy host"),
    line.Text("--table", "File for the table of results") ?? "",
    line.Text("--record", "Directory for the output of each fault")));

if (words.Count == 0)
{
    words = ["faults", "healthy"];
}

Report report = new(table);
if (words.Contains("faults"))
{
    await FaultRun.RunAsync(only, report, directory is null ? null : new Recording(directory));
}

if (words.Contains("healthy"))
{
    Goal.Check("no false alarm on a healthy host", await HealthyHosts.RunAsync(rounds, only, report));
}

return 0;
