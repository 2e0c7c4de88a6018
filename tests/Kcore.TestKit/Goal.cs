using System.Collections.Concurrent;
using System.Globalization;

namespace Kcore.TestKit;

/// <summary>Prints the figures of a benchmark beside their goals. After a missed goal, the process exits with 1 at its end.</summary>
public static class Goal
{
    private static readonly ConcurrentQueue<string> _missed = [];

    // The event follows the return from Main, so a benchmark cannot forget to pass the result on.
    static Goal() => AppDomain.CurrentDomain.ProcessExit += (_, _) =>
    {
        if (!_missed.IsEmpty)
        {
            Console.Error.WriteLine($"Missed goals:\n  {string.Join("\n  ", _missed)}");
            Environment.ExitCode = Math.Max(Environment.ExitCode, 1);
        }
    };

    public static void AtMost(string what, double figure, double goal, string unit = "") =>
        Check($"{what}: {Text(figure, unit)}, goal at most {Text(goal, unit)}", figure <= goal);

    public static void AtLeast(string what, double figure, double goal, string unit = "") =>
        Check($"{what}: {Text(figure, unit)}, goal at least {Text(goal, unit)}", figure >= goal);

    /// <summary>For a goal that is not a limit of one number.</summary>
    public static void Check(string what, bool isReached)
    {
        Console.WriteLine($"  {(isReached ? "reached" : "MISSED ")}  {what}");
        if (!isReached)
        {
            _missed.Enqueue(what);
        }
    }

    private static string Text(double value, string unit) =>
        string.Create(CultureInfo.InvariantCulture, $"{value:0.###} {unit}").TrimEnd();
}
