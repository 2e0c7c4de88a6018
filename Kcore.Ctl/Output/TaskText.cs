using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class TaskText
{
    public static void WriteEnd(TextWriter output, TaskInfo task) => output.WriteLine(Printable.Of(
        task.State == "cancelled" ? $"cancelled Task '{task.Id}': {task.Text}" : $"Task '{task.Id}' has ended already ({task.State}): {task.Text}"));

    public static void WriteList(TextWriter output, ImmutableArray<TaskInfo> tasks, TimeText times)
    {
        if (tasks.IsEmpty)
        {
            output.WriteLine("There are no tasks.");
            return;
        }

        Table.Write(
            output,
            [new("ID"), new("STATE"), new(times.IsExact ? "STARTED" : "AGE"), new("USER"), new("TASK"), new("PROGRESS")],
            tasks.Select(t => ImmutableArray.Create(t.Id, t.State, times.Of(t.StartedAt), t.User ?? "", t.Text, ProgressOf(t))));
    }

    private static string ProgressOf(TaskInfo task) => task.Problem?.Message ?? string.Join(", ", new[] { task.Step, task.Progress?.Text() }.OfType<string>());
}
