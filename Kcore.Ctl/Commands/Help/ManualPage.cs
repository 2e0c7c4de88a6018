using System.Collections.Immutable;
using System.CommandLine;

namespace Kcore.Ctl.Commands.Help;

/// <summary>Writes the manual page kctl(1) from the descriptions of the commands, in the language of man(7).</summary>
internal static class ManualPage
{
    public static void Write(RootCommand root, TextWriter output)
    {
        output.WriteLine($"""
            .TH KCTL 1 "" "Kcore" "User Commands"
            .SH NAME
            kctl \- manage virtual machines and the networks that connect them across hosts
            .SH SYNOPSIS
            .B kctl
            .I COMMAND
            .RI [ OPTIONS ]
            .SH DESCRIPTION
            {Text(Overview.Summary)}
            The result goes to standard output, progress and errors to standard error.
            With
            .B \-o json
            an error is one object with the members code, message, details and next.
            .SH OPTIONS
            --version works without a command, the others with all commands.
            """);
        Options(root.Options, output);
        foreach ((string title, ImmutableArray<string> commands) in Overview.Groups)
        {
            output.WriteLine($".SH {title.ToUpperInvariant()}");
            foreach (Command command in commands.Select(name => root.Subcommands.Single(c => c.Name == name)))
            {
                Write(root, command, command.Name, output);
            }
        }

        output.WriteLine(".SH EXIT STATUS");
        foreach ((int code, string meaning) in Overview.ExitCodes)
        {
            output.WriteLine($".TP\n{code}\n{Text(meaning)}");
        }

        output.WriteLine("""
            .SH ENVIRONMENT
            .TP
            .B KCORE_SOCKET
            Unix socket of kcored.
            .TP
            .B KCORE_HOST
            Another host whose daemon is used, such as ssh://root@node\-a or https://node\-a:8443.
            .TP
            .B KCORE_TOKEN
            The token for HTTPS.
            .TP
            .B KCORE_PIN
            The pin of the certificate for HTTPS, as kctl cluster status shows it.
            .TP
            .B NO_COLOR
            If it is set, the output has no colours.
            .SH FILES
            .TP
            .I /run/kcore/kcored.sock
            Root and the group kcore may use it.
            .SH SEE ALSO
            .BR kcored (8)
            """);
    }

    private static void Write(RootCommand root, Command command, string line, TextWriter output)
    {
        // A group such as `node` does nothing by itself.
        if (command.Subcommands.Count == 0 || command.Action is not null)
        {
            IEnumerable<string> arguments = command.Arguments.Select(a => CommandWithExamples.IsRequired(root, command, a) ? a.Name : $"[{a.Name}]");
            output.WriteLine($".SS {Text(string.Join(' ', arguments.Prepend(line)))}\n{Text(command.Description ?? "")}");
            Options(command.Options, output);
            foreach (string example in CommandWithExamples.Of(command))
            {
                output.WriteLine($".PP\n.B {Text(example)}");
            }
        }

        foreach (Command below in command.Subcommands)
        {
            Write(root, below, $"{line} {below.Name}", output);
        }
    }

    private static void Options(IEnumerable<Option> options, TextWriter output)
    {
        foreach (Option option in options.Where(o => !o.Hidden))
        {
            string names = string.Join(", ", Overview.NamesOf(option).Select(Text));
            output.WriteLine($".TP\n{(option.HelpName is { } value ? $".BI \"{names} \" {Text(value)}" : $".B {names}")}\n{Text(option.Description ?? "")}");
        }
    }

    /// <summary>Returns text that man(7) prints as it is: hyphens that can be copied, and no line that begins with a command of man.</summary>
    private static string Text(string text)
    {
        string escaped = text.Replace("\\", "\\e", StringComparison.Ordinal).Replace("-", "\\-", StringComparison.Ordinal).Replace("\"", "\\(dq", StringComparison.Ordinal);
        return escaped.StartsWith('.') || escaped.StartsWith('\'') ? "\\&" + escaped : escaped;
    }
}
