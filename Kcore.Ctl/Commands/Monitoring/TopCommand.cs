using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Typos;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Monitoring;

/// <summary>Shows what guests and nodes use at the moment.</summary>
internal static class TopCommand
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> kind = new("KIND")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description = "guests (default), nodes, storages, or disks: the load of the disks of each VM, and its wait for a CPU",
        };
        var command = new CommandWithExamples(
            "top",
            "Show how much guests or nodes use: CPUs (100% means that all are busy), memory, traffic, and dropped packets.",
            "kctl top --watch",
            "kctl top disks",
            "kctl top nodes") { kind, Watching.Option };
        command.SetAction(parsed => KindOf(parsed.GetValue(kind) ?? "") switch
        {
            "" or "vm" => Run(open(parsed), UsageText.WriteGuests),
            "node" => Run(open(parsed), UsageText.WriteNodes),
            "disk" or "io" => Run(open(parsed), UsageText.WriteDisks),
            "storage" or "storages" => Run(open(parsed), UsageText.WriteStorages),
            var other =>
                throw CommandFailure.Invalid($"kctl top shows guests, nodes, disks or storages, not '{other}'", Remedy.ShowNodeUsage),
        });
        return command;
    }

    private static string KindOf(string word) => ForeignWords.Kind(word) ?? word.ToLowerInvariant();

    private static int Run(Session session, Action<TextWriter, UsageReport> write)
    {
        Reply<UsageReport> body = session.Client.GetUsage(all: true);
        UsageReport report = body.Value;
        session.Print(body, write, name: null);
        session.Out.Flush();
        foreach (string missing in session.IsText ? report.Missing.OrEmpty() : [])
        {
            session.Surroundings.Error.WriteLine(Printable.Of(missing));
        }

        return (int)(report.Missing.OrEmpty().IsEmpty ? ExitCode.Done : ExitCode.Partial);
    }
}
