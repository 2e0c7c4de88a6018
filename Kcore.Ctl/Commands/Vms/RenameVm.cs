using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Vms;

/// <summary><c>kctl rename vm</c>.</summary>
internal static class RenameVm
{
    /// <summary>Longer than the limits of the daemon, so that its errors arrive.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(150);

    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the VM");
        var newName = new Argument<string?>("NEW") { Description = "its new name", Arity = ArgumentArity.ZeroOrOne };
        var command = new CommandWithExamples("vm", "Rename a stopped VM. It keeps its disks, snapshots and addresses.", "kctl rename vm web-01 www")
        {
            name, newName,
        };
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name);
            string wanted =
                parsed.GetValue(newName) ?? throw CommandFailure.Invalid("the new name is required", Remedy.Run("kctl rename vm --help"));
            VmReceipts.Print(session, Send(session, vm, wanted));
        });
    }

    public static Reply<VmReceipt> Send(Session session, string vm, string newName) =>
        session.Client.Within(Limit).RenameVm(vm, new RenameVmRequest(newName));
}
