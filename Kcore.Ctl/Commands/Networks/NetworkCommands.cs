using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>Commands that manage the addresses of an overlay network.</summary>
internal static class NetworkCommands
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var command = new Command("network", "Make addresses of deleted guests available again.") { Reclaim(open), ReleaseOrphans(open) };
        return command;
    }

    private static Command Reclaim(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the network, of type vxlan");
        var command = new CommandWithExamples(
            "reclaim",
            "Make the released addresses of a network available again. By default, each address is assigned only once, also if its "
                + "guest was deleted or kctl unreserve nic has released it. New guests get these addresses when no other is free.",
            "kctl network reclaim private") { name };
        return command.Does(open, (parsed, session) => session.PrintReceipt(session.Client.ReclaimAddresses(parsed.Required(name))));
    }

    private static Command ReleaseOrphans(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the network, of type vxlan");
        var address = new Option<string?>("--ip") { Description = "only this address", HelpName = "IPV4" };
        var command = new CommandWithExamples(
            "release-orphans",
            "Release orphaned addresses: no node has their guest any more. First make sure that these guests do not run.",
            "kctl network release-orphans private",
            "kctl network release-orphans private --ip 10.250.0.7") { name, address };
        return command.Does(open, (parsed, session) =>
        {
            Reply<ReleasedOrphans> body = session.Client.ReleaseOrphans(
                parsed.Required(name), new ReleaseOrphansRequest { Address = parsed.GetValue(address) });
            if (session.Format == OutputFormat.Name)
            {
                foreach (string released in body.Value.Released.OrEmpty())
                {
                    session.Out.WriteLine(Printable.Of(released));
                }

                return ExitCode.Done;
            }

            session.Print(body, Write, name: null);
            return ExitCode.Done;
        });
    }

    private static void Write(TextWriter output, ReleasedOrphans outcome) => output.WriteLine(Printable.Of(
        outcome.Released.OrEmpty() is { IsEmpty: false } released
            ? $"released {string.Join(", ", released)} of network '{outcome.Network}'"
            : $"no address of network '{outcome.Network}' is orphaned"));
}
