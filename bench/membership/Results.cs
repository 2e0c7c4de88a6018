using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit;

namespace Kcore.Bench.Membership;

/// <summary>All measured values by cluster size, question and side, printed as one table.</summary>
internal sealed class Results
{
    private readonly SortedDictionary<int, Dictionary<string, Dictionary<string, List<double>>>> _values = [];
    private readonly List<string> _notes = [];
    private readonly long _begun = Stopwatch.GetTimestamp();

    public void Add(int nodes, string side, string question, params IEnumerable<double> values)
    {
        if (!_values.TryGetValue(nodes, out Dictionary<string, Dictionary<string, List<double>>>? questions))
        {
            _values[nodes] = questions = [];
        }

        if (!questions.TryGetValue(question, out Dictionary<string, List<double>>? sides))
        {
            questions[question] = sides = [];
        }

        if (!sides.TryGetValue(side, out List<double>? list))
        {
            sides[side] = list = [];
        }

        // A long run may be interrupted before the table is printed.
        List<double> added = [.. values];
        list.AddRange(added);
        Console.Error.WriteLine($"[{Stopwatch.GetElapsedTime(_begun).TotalSeconds,4:0} s] {side}: {question}: {Text(At(added, 0.5))}");
    }

    /// <summary>Checks a percentile of kcored, from 0 to 1, if it was measured.</summary>
    public void AtMost(int nodes, string question, double share, double goal)
    {
        if (Find(nodes, question, "kcored") is { } ours)
        {
            Goal.AtMost($"N = {nodes}, {question}, p{100 * share:0}", At(ours, share), goal);
        }
    }

    /// <summary>Adds a remark that is printed with the results.</summary>
    public void Note(string text)
    {
        _notes.Add(text);
        Console.Error.WriteLine(text);
    }

    public void Print()
    {
        Console.WriteLine("| N | | kcored: median (range) | p99 | n | peer: median (range) | p99 | n | peer / kcored |");
        Console.WriteLine("| ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach ((int nodes, Dictionary<string, Dictionary<string, List<double>>> questions) in _values)
        {
            foreach ((string question, Dictionary<string, List<double>> sides) in questions)
            {
                List<double>? ours = sides.GetValueOrDefault("kcored"), theirs = sides.FirstOrDefault(s => s.Key != "kcored").Value;
                string ratio = ours is { Count: > 0 } && theirs is { Count: > 0 } && At(ours, 0.5) > 0 ? Text(At(theirs, 0.5) / At(ours, 0.5)) : "";
                Console.WriteLine($"| {nodes} | {question} | {Cells(ours)} | {Cells(theirs)} | {ratio} |");
            }
        }

        foreach (string note in _notes)
        {
            Console.WriteLine($"- {note}");
        }
    }

    private List<double>? Find(int nodes, string question, string side) =>
        _values.GetValueOrDefault(nodes)?.GetValueOrDefault(question)?.GetValueOrDefault(side);

    private static string Cells(List<double>? values) => values is { Count: > 0 }
        ? $"{Text(At(values, 0.5))} ({Text(values.Min())} … {Text(values.Max())}) | {Text(At(values, 0.99))} | {values.Count}"
        : "n/a | | 0";

    private static string Text(double value) => value.ToString(Math.Abs(value) >= 100 ? "0" : Math.Abs(value) >= 10 ? "0.0" : "0.00", CultureInfo.InvariantCulture);

    // Percentile by nearest rank, with the share from 0 to 1.
    private static double At(List<double> values, double share)
    {
        values.Sort();
        return values[Math.Max(0, (int)Math.Ceiling(share * values.Count) - 1)];
    }
}
