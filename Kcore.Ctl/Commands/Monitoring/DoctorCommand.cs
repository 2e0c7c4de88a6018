using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Monitoring;

/// <summary>Checks this node, or one VM.</summary>
internal static class DoctorCommand
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> kind = new("SUBJECT") { Arity = ArgumentArity.ZeroOrOne, Description = "vm, or nothing for this node" };
        Argument<string?> name = new("VM") { Arity = ArgumentArity.ZeroOrOne, Description = "the VM that is unreachable or slow" };
        var command = new CommandWithExamples(
            "doctor",
            "Find problems of this node or of a VM, and suggest solutions. Exit code 9: a check failed.",
            "kctl doctor",
            "kctl doctor vm web-01") { kind, name };
        return command.Does(open, (parsed, session) => (Word(parsed, kind)?.ToLowerInvariant(), Word(parsed, name)) switch
        {
            (null, _) => CheckNode(session),
            ("vm" or "vms", null or "") => throw CommandFailure.Invalid("name is required", Remedy.ListVms),
            ("vm" or "vms", var vm) => CheckVm(session, vm),
            var (other, _) =>
                throw CommandFailure.Invalid($"kctl doctor checks this node or a vm, not '{other}'", Remedy.Run("kctl help doctor")),
        });
    }

    private static string? Word(ParseResult parsed, Argument<string?> argument) => parsed.GetValue(argument)?.Trim();

    private static ExitCode CheckNode(Session session)
    {
        Reply<DoctorReport> body = session.Client.GetDoctor();
        session.Print(body, DoctorText.Write, name: null);
        return body.Value.Healthy ? ExitCode.Done : ExitCode.Degraded;
    }

    private static ExitCode CheckVm(Session session, string vm)
    {
        Reply<VmDiagnosis> body = session.Client.DiagnoseVm(vm);
        session.Print(body, DoctorText.Write, name: null);
        return body.Value.Verdict.Result == VmCheck.Failed ? ExitCode.Degraded : ExitCode.Done;
    }
}
