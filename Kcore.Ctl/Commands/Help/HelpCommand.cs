using System.CommandLine;
using Kcore.Ctl.Commands.Typos;

namespace Kcore.Ctl.Commands.Help;

/// <summary><c>kctl help COMMAND</c> prints the same as <c>kctl COMMAND --help</c>.</summary>
internal static class HelpCommand
{
    public static Command Build(RootCommand root)
    {
        var words = new Argument<string[]>("COMMAND") { Arity = ArgumentArity.ZeroOrMore, Description = "the command to explain (default: all commands)" };
        var man = new Option<bool>("--man") { Description = "print the manual page" };
        var command = new CommandWithExamples("help", "Explain a command.", "kctl help", "kctl help create vm") { words, man };
        command.SetAction(parsed =>
        {
            if (parsed.GetValue(man))
            {
                ManualPage.Write(root, parsed.InvocationConfiguration.Output);
                return (int)ExitCode.Done;
            }

            string[] args = [.. parsed.GetValue(words) ?? [], "--help"];
            ParseResult asked = root.Parse(args);
            return UnknownWords.Of(asked).IsEmpty ? asked.Invoke(parsed.InvocationConfiguration) : throw UsageError.Explain(asked, args);
        });
        return command;
    }
}
