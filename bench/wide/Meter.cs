using System.Diagnostics;
using Kcore.TestKit;

namespace Kcore.Bench.Wide;

/// <summary>Collects the rows of the table, with one column for each size.</summary>
internal sealed class Meter(WideLab lab, string filter)
{
    private readonly OrderedDictionary<string, string[]> _rows = [];
    private int _column = -1;

    public void Begin(Size size)
    {
        _column++;
        Console.Error.WriteLine($"measuring with {size}");
    }

    public bool Wants(string row) => filter.Length == 0 || ProgramArguments.Matches(row, filter);

    /// <summary>Measures a step that changes nothing. A fast one is repeated for half a second.</summary>
    public Task ReadAsync(string row, Func<Task> step) =>
        Wants(row) ? MeasureAsync(row, step, TimeSpan.FromSeconds(0.5), objects: 1) : Task.CompletedTask;

    /// <summary>Measures a step once. It also runs if the filter hides its row, because later steps need it.</summary>
    /// <param name="objects">The figures are divided by this number.</param>
    public Task ChangeAsync(string row, Func<Task> step, int objects = 1) => MeasureAsync(row, step, TimeSpan.Zero, objects);

    public void Note(string row, double figure) => Add(row, $"{figure,10:0.0} {"",9}");

    public void Print()
    {
        Console.WriteLine($"{"median time, and CPU time of the daemons, in ms",-52} {"small",20} {"large",20}");
        foreach ((string row, string[] cells) in _rows)
        {
            Console.WriteLine($"{row,-52} {cells[0],20} {cells[1],20}");
        }
    }

    private async Task MeasureAsync(string row, Func<Task> step, TimeSpan least, int objects)
    {
        var times = new Samples();
        double used = lab.DaemonMilliseconds();
        long begun = Stopwatch.GetTimestamp();
        do
        {
            long asked = Stopwatch.GetTimestamp();
            await step();
            times.Add(Stopwatch.GetElapsedTime(asked).TotalMilliseconds);
        }
        while (Stopwatch.GetElapsedTime(begun) < least);
        used = Math.Max(0, lab.DaemonMilliseconds() - used);
        Add(row, $"{times.Median / objects,10:0.0} {used / times.Count / objects,9:0.00}");
    }

    private void Add(string row, string cell)
    {
        if (Wants(row))
        {
            _rows.TryAdd(row, ["", ""]);
            _rows[row][_column] = cell;
            Console.Error.WriteLine($"  {row,-52} {cell}");
        }
    }
}
