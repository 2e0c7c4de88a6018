// test-report DIRECTORY: sums up the files that test-project has written. Exits with 1 if a test has failed, or none has passed.
#:property PublishAot=false
// A program in one file needs no namespace.
#:property NoWarn=$(NoWarn);MA0047

using System.Globalization;
using System.Xml.Linq;

List<TestResult> all = [];
foreach (string status in Directory.GetFiles(args[0], "*.status").Order(StringComparer.Ordinal))
{
    string name = Path.GetFileNameWithoutExtension(status), trx = Path.ChangeExtension(status, "trx");
    string[] log = [.. File.ReadLines(Path.ChangeExtension(status, "log")).Where(line => !string.IsNullOrWhiteSpace(line))];
    List<TestResult> results = File.Exists(trx) ? [.. Named(XDocument.Load(trx), "UnitTestResult").Select(Read)] : [];
    File.WriteAllLines(Path.ChangeExtension(status, "times"), TimesOfClasses(results));

    // A test runner that crashed or was stopped may have written fewer failures than there were.
    if (File.ReadAllText(status).Trim() is var code and not "0" && !results.Exists(result => result.HasFailed))
    {
        IEnumerable<string> crash = log.SkipWhile(line => !line.Contains("was aborted", StringComparison.Ordinal)).Take(9);
        string cause = code == "124" ? "stopped at its time limit" : $"the test run ended with {code}";
        results.Add(new(name, "Failed", $"{cause}: {string.Join(' ', crash.Any() ? crash : log.TakeLast(3))}"));
    }

    // The layers fuzz and mutations have a table: the numbers of cases, and which test caught which mutation.
    IEnumerable<string> table = log.SkipWhile(line => line.Split("  ")[0] is not ("target" or "mutation"));
    Print(results.Exists(result => result.HasFailed) ? log.Take(200) : table);
    Console.WriteLine($"test: {name}: {Totals(results)}");
    all.AddRange(results);
}

if (all.TrueForAll(result => result.IsSkipped))
{
    all.Add(new("selection", "Failed", all.Count == 0 ? "no test matches it" : "all its tests were skipped"));
}

Print(all.Where(result => result.IsSkipped).Select(result => $"  skipped {result}").Order(StringComparer.Ordinal));
Print(all.Where(result => result.HasFailed).Select(result => $"  FAILED  {result}"));
Console.WriteLine(Totals(all));
return all.Exists(result => result.HasFailed) ? 1 : 0;

static void Print(IEnumerable<string> lines) => lines.ToList().ForEach(Console.WriteLine);

static string Totals(List<TestResult> results) =>
    $"{results.Count(r => r.HasPassed)} passed, {results.Count(r => r.HasFailed)} failed, {results.Count(r => r.IsSkipped)} skipped";

// Only the files of dotnet test have an XML namespace.
static IEnumerable<XElement> Named(XContainer parent, string name) => parent.Descendants().Where(child => child.Name.LocalName == name);

static TestResult Read(XElement result) => new(
    (string)result.Attribute("testName")!,
    (string)result.Attribute("outcome")!,
    Named(result, "Message").Concat(Named(result, "StdOut")).FirstOrDefault()?.Value ?? "",
    (DateTimeOffset?)result.Attribute("endTime") ?? default,
    TimeSpan.Parse((string?)result.Attribute("duration") ?? "0", CultureInfo.InvariantCulture));

static IEnumerable<string> TimesOfClasses(List<TestResult> results) =>
    from result in results
    where result.End != default
    group result by Path.ChangeExtension(result.Name.Split('(')[0], extension: null) into tests
    let start = tests.Min(test => test.End - test.Duration)
    orderby start
    select $"{start:T} to {tests.Max(test => test.End):T} {tests.Sum(test => test.Duration.TotalSeconds),6:0.0} s {tests.Key}";

internal sealed record TestResult(string Name, string Outcome, string Message, DateTimeOffset End = default, TimeSpan Duration = default)
{
    public bool HasPassed => Outcome == "Passed";

    public bool IsSkipped => Outcome == "NotExecuted";

    public bool HasFailed => !HasPassed && !IsSkipped;

    public override string ToString() => $"{Name}: {Message[..Math.Min(Message.Length, 1500)].ReplaceLineEndings(" ").Trim()}";
}
