using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Prints the result of a change to a VM.</summary>
internal static class VmReceipts
{
    public static void Print(Session session, Reply<VmReceipt> reply)
    {
        VmReceipt receipt = Read(reply);
        session.Print(reply, VmText.WriteReceipt, r => r.Vm.Name);
        session.Out.Flush();
        Warn(session, receipt);
    }

    public static VmReceipt Read(Reply<VmReceipt> reply) =>
        reply.Value is { Vm: not null } receipt ? receipt : throw CommandFailure.BadReply("kcored's answer names no VM");

    /// <summary>Writes warnings to standard error. JSON and YAML contain them in the document.</summary>
    public static void Warn(Session session, IEnumerable<string> warnings)
    {
        foreach (string warning in session.IsText ? warnings : [])
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {warning}"));
        }
    }

    /// <summary>Also names the changes that wait for the next start.</summary>
    public static void Warn(Session session, VmReceipt receipt)
    {
        Warn(session, receipt.Warnings.OrEmpty());
        IEnumerable<string> pending = receipt.Fields.OrEmpty().Select(field => field switch
        {
            "cpu" or "memoryBytes" => "CPUs and memory",
            "cpuType" => "CPU type",
            "sshKeys" => "SSH keys",
            "password" => "password",
            _ => null,
        }).OfType<string>().Distinct(StringComparer.Ordinal);
        foreach (string what in session.IsText && receipt.Vm.State == "Running" ? pending : [])
        {
            session.Surroundings.Error.WriteLine(
                Printable.Of($"VM '{receipt.Vm.Name}' gets its new {what} at the next start: kctl restart vm {receipt.Vm.Name}"));
        }
    }

    /// <summary>
    /// Returns the error if a VM exists but does not run, for example because the host has too little memory. Returns null if there is no error.
    /// </summary>
    public static CommandFailure? FailureOf(VmReceipt receipt) => receipt.Vm is { State: "Failed" } vm
        ? new CommandFailure(new Problem(
            ErrorCode.FailedPrecondition, $"VM '{vm.Name}' exists but does not run: {vm.Reason ?? "its hypervisor failed"}", [],
            Remedy.ShowVm(vm.Name)))
        : null;
}
