using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Typos;
using Kcore.Ctl.Output;
using Kcore.Transfers;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands;

/// <summary>One execution of a command, with the client for the daemon and the output format.</summary>
internal sealed record Session(Surroundings Surroundings, OutputFormat Format, KcoreClient Client)
{
    /// <summary>Standard output. On a terminal, tables are shortened to its width, except in the wide format.</summary>
    public TextWriter Out => IsWide && Surroundings.Out is TerminalWriter terminal ? terminal.Wide() : Surroundings.Out;

    public bool IsWide => Format == OutputFormat.Wide;

    public bool IsText => Format is OutputFormat.Table or OutputFormat.Wide;

    /// <summary>Returns the session for work that runs beside other work.</summary>
    public Session In(OutputTurn turn) => this with
    {
        Surroundings = Surroundings with { Out = new TurnWriter(Out, turn), Error = new TurnWriter(Surroundings.Error, turn) },
    };

    public TimeText Times => new(Surroundings.Time.GetUtcNow(), IsWide);

    /// <summary>
    /// Prints a reply in the selected format. JSON and YAML contain all members of the reply, also those that this version of kctl does not know. Only the text
    /// formats interpret it.
    /// </summary>
    /// <param name="name">Returns the name for <c>-o name</c>. Null if the reply has no name.</param>
    public void Print<T>(Reply<T> reply, Action<TextWriter, T> text, Func<T, string>? name)
    {
        switch (Format)
        {
            case OutputFormat.Json or OutputFormat.Yaml:
                PrintDocument(reply.Json);
                break;
            case OutputFormat.Name when name is not null:
                Out.WriteLine(Printable.Of(name(reply.Value)));
                break;
            case OutputFormat.Name:
                throw CommandFailure.Instead("this answer has no names: -o name does not apply", "name", "json");
            default:
                text(Out, reply.Value);
                break;
        }
    }

    /// <summary>Prints what a command has changed.</summary>
    public void PrintReceipt(Reply<ChangeReceipt> reply) => Print(
        reply,
        (output, receipt) =>
        {
            Receipts.Write(output, receipt);
            Receipts.WarnUnmatched(this, receipt, coming: []);
        },
        r => r.Name);

    public void PrintList<T>(Reply<ImmutableArray<T>> reply, Action<TextWriter, ImmutableArray<T>> text, Func<T, string> name)
    {
        if (Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            PrintDocument(reply.Json);
            return;
        }

        ImmutableArray<T> list = reply.Value;
        if (Format != OutputFormat.Name)
        {
            text(Out, list);
            return;
        }

        foreach (T item in list)
        {
            Out.WriteLine(Printable.Of(name(item)));
        }
    }

    /// <summary>Prints the list of a report, and on standard error what it lacks because a node did not answer.</summary>
    /// <param name="read">Returns the list, and the sentences about what is missing.</param>
    public ExitCode PrintReport<TReport, T>(
        Reply<TReport> reply,
        Func<TReport, (ImmutableArray<T> Items, ImmutableArray<string> Missing)> read,
        Action<TextWriter, ImmutableArray<T>> text,
        Func<T, string> name)
    {
        (ImmutableArray<T> items, ImmutableArray<string> missing) = read(reply.Value);
        if (Format == OutputFormat.Name)
        {
            foreach (T item in items.OrEmpty())
            {
                Out.WriteLine(Printable.Of(name(item)));
            }
        }
        else
        {
            Print(reply, (output, _) => text(output, items.OrEmpty()), name: null);
        }

        Out.Flush();
        foreach (string part in missing.OrEmpty())
        {
            Surroundings.Error.WriteLine(Printable.Of($"incomplete: {part}"));
        }

        return missing.OrEmpty().IsEmpty ? ExitCode.Done : ExitCode.Partial;
    }

    /// <summary>Prints a document that kctl itself has composed.</summary>
    public void PrintDocument(JsonNode document) => PrintDocument(Encoding.UTF8.GetBytes(document.ToJsonString()));

    public void PrintDocument(byte[] body)
    {
        using JsonDocument document = JsonText.Parse(body);
        if (Format == OutputFormat.Yaml)
        {
            Out.Write(YamlText.Of(document.RootElement));
        }
        else
        {
            Out.WriteLine(JsonText.Indented(document.RootElement));
        }
    }
}

/// <summary>The NAME argument. It is optional for the parser, so that kctl itself can report a missing name instead of the parser's usage text.</summary>
internal static class NameArgument
{
    public static Argument<string?> Create(string description) =>
        new("NAME") { Arity = ArgumentArity.ZeroOrOne, Description = description };

    public static string Required(this ParseResult parsed, Argument<string?> argument) =>
        parsed.GetValue(argument)?.Trim() is { Length: > 0 } name ? name : throw CommandFailure.Invalid(
            "name is required",
            next: parsed.CommandResult.Parent is CommandResult { Command.Name: "create" or "attach" or "reserve" or "pull" }
                ? parsed.HelpCommand()
                : parsed.ListCommand());

    public static string Required(this ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option)?.Trim() is { Length: > 0 } value ? value : throw CommandFailure.Invalid(
            $"{option.Name} is required",
            next: option.Name switch
            {
                "--network" => Remedy.ListNetworks,
                "--to" when option.HelpName == "NODE" => Remedy.ListNodes,
                _ => parsed.HelpCommand(),
            });

    /// <summary>Returns the command that lists the objects which the command can name.</summary>
    public static Remedy ListCommand(this ParseResult parsed) =>
        (ForeignWords.Kind(parsed.CommandResult.Command.Name) ?? ForeignWords.Kind((parsed.CommandResult.Parent as CommandResult)?.Command.Name ?? "")) switch
        {
            "network" => Remedy.ListNetworks,
            "node" => Remedy.ListNodes,
            "nic" => Remedy.ListNics,
            "image" => Remedy.ListImages,
            "disk" => Remedy.ListDisks,
            "schedule" => Remedy.ListSchedules,
            "alert" => Remedy.ListAlerts,
            _ when parsed.CommandResult.Command.Name == "task" => Remedy.ListTasks,
            _ when parsed.CommandResult.Command.Name == "user" => Remedy.ListUsers,
            _ when parsed.CommandResult.Command.Name == "token" => Remedy.ListTokens,
            _ when parsed.CommandResult.Command.Name == "revoke" => Remedy.ListInvitations,
            _ when parsed.CommandResult.Command.Name == "login" => Remedy.ListLogins,
            _ => Remedy.ListVms,
        };

    /// <summary>Returns the command that shows the help. An example is no advice, because it can name an object that exists.</summary>
    public static Remedy HelpCommand(this ParseResult parsed) => Remedy.Run($"{UsageError.Spelling(parsed.CommandResult)} --help");
}
