using System.CommandLine;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Networks;

internal static class DeleteNetwork
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the network");
        var target = new Option<string?>("--target-node") { Description = "delete it on this node only", HelpName = "NODE" };
        var command = new CommandWithExamples("network", "Delete a network. It must have no guests.", "kctl delete network private") { name, target };
        return command.Does(open, (parsed, session) =>
        {
            session.PrintReceipt(session.Client.DeleteNetwork(parsed.Required(name), parsed.GetValue(target)));
        });
    }
}
