using System.CommandLine;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Help;

/// <summary>Prints the same completion scripts that the package installs, for use in shells on other machines.</summary>
internal static class CompletionCommand
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var shell = new Argument<string?>("SHELL") { Arity = ArgumentArity.ZeroOrOne, Description = "bash, zsh or fish" };
        var command = new CommandWithExamples("completion", "Print a script with which the shell completes commands and names when you press Tab.", "kctl completion bash > /etc/bash_completion.d/kctl") { shell };
        command.SetAction(parsed =>
        {
            string wanted = parsed.GetValue(shell) is "bash" or "zsh" or "fish"
                ? parsed.GetValue(shell)!
                : throw CommandFailure.Invalid(
                    "which shell? bash, zsh or fish", Remedy.Run("kctl completion bash > /etc/bash_completion.d/kctl"));
            using Stream script = typeof(CompletionCommand).Assembly.GetManifestResourceStream($"completion.{wanted}")!;
            using var reader = new StreamReader(script);
            open(parsed).Out.Write(reader.ReadToEnd());
            return (int)ExitCode.Done;
        });
        return command;
    }
}
