using System.CommandLine;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The options of <c>kctl create vm</c> and <c>kctl set vm</c> for protected VMs.</summary>
internal static class ProtectOptions
{
    public static Option<bool?> Protect() => new("--protect")
    {
        Description = "high availability (HA): keep a replica of all disks on another node, which starts the VM if its node fails. "
            + "--protect=false keeps no replica",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static Option<string?> CopyOn() => new("--replica-on", "--copy-on")
    {
        Description = "the node with the replica (default: chosen by Kcore); implies --protect",
        HelpName = "NODE",
    };
}
