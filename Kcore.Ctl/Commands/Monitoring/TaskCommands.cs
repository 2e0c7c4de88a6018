using System.CommandLine;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Monitoring;

/// <summary>Commands for the long work of the daemons.</summary>
internal static class TaskCommands
{
    public const string List = "kctl get tasks";

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "tasks", "List the drains, moves, snapshots, roll backs and downloads that run or have ended lately.", List, $"{List} --watch");
        return command.Does(open, (_, session) => session.PrintReport(
            session.Client.ListTasks(),
            r => (r.Tasks, r.Missing),
            (output, tasks) => TaskText.WriteList(output, tasks, session.Times),
            t => t.Id));
    }

    public static Command BuildCancel(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the task, as kctl get tasks lists it");
        var command = new CommandWithExamples(
            "task",
            "Cancel a drain, move, snapshot, roll back or download. The VMs that a drain has moved stay where they are.",
            "kctl cancel task node-a-3fa2c1") { name };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(session.Client.CancelTask(parsed.Required(name)), TaskText.WriteEnd, t => t.Id);
        });
    }
}
