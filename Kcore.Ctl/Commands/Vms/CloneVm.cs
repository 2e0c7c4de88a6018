using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Networks;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The command <c>kctl clone vm</c>. A task of the daemon copies the disks.</summary>
internal static class CloneVm
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> source = new("SOURCE") { Arity = ArgumentArity.ZeroOrOne, Description = "the VM, or one of its snapshots as VM/SNAPSHOT" };
        Argument<string?> name = new("NEW") { Arity = ArgumentArity.ZeroOrOne, Description = "name of the clone" };
        var other = new Option<string?>("--as") { Description = "name of the clone, instead of NEW", HelpName = "NEW" };
        var target = new Option<string?>("--target-node") { Description = "the node that gets the clone (default: that of the original)", HelpName = "NODE" };
        var stopped = new Option<bool>("--stopped") { Description = "do not start the clone" };
        var cpus = new Option<int?>("--cpus") { Description = "vCPUs (default: as the original)", HelpName = "COUNT" };
        var memory = new Option<string?>("--memory") { Description = "4G or 4096M; a bare number is MiB (default: as the original)", HelpName = "SIZE" };
        var storage = new Option<string?>("--storage")
        {
            Description = "a storage of kctl get storage for the clone (default: as the original)",
            HelpName = "NAME",
        };
        var networks = new Option<string[]>("--network")
        {
            Description = "use this network instead of those of the original; repeatable, once for each NIC",
            HelpName = "NETWORK",
        };
        var ips = new Option<string[]>("--ip")
        {
            Description = "address on the first network. Repeat the flag for the second one",
            HelpName = "IPV4",
        };
        var groups = (Option<string?>)VmFlags.OptionOf(VmField.Find("inheritedGroups")!);
        var command = new CommandWithExamples(
            "vm",
            "Create a VM with the disks and settings of another one, which keeps running. Its firewall groups limit the clone too. "
                + "If its guest may keep a static address of the original, the clone starts disconnected.",
            "kctl clone vm web-01 web-02",
            "kctl clone vm web-01/before-upgrade --as test-01 --network lab --stopped")
        {
            source, name, other, target, stopped, cpus, memory, storage, networks, ips, groups,
        };
        return command.Does(open, (parsed, session) =>
        {
            string original = parsed.Required(source);
            string[] names = [.. ((string?[])[parsed.GetValue(name), parsed.GetValue(other)]).Select(GivenText.Of).OfType<string>().Distinct()];
            string suggested = names.LastOrDefault() ?? $"{original.Split('/', '@')[0]}-2";
            var settings = new CreateVmRequest
            {
                Name = names is [var only] ? only : throw ProblemException.Invalid(
                    names.Length == 0 ? "the name of the clone is required" : $"the clone has two names: '{names[0]}' and '{names[1]}'",
                    Remedy.Run($"kctl clone vm {CommandText.Quoted(original)} {CommandText.Quoted(suggested)}")),
                Cpu = parsed.GetValue(cpus),
                MemoryBytes = Sizes.Parse(memory.Name, parsed.GetValue(memory), ByteSize.MiB),
                StorageName = GivenText.Of(parsed.GetValue(storage)),
                Nics = NicFlags.Read(session, original, parsed.GetValue(networks) ?? [], parsed.GetValue(ips) ?? [], macs: []),
                InheritedGroups = parsed.GetValue(groups),
                DesiredState = parsed.GetValue(stopped) ? "stopped" : null,
            };
            Reply<VmReceipt> receipt = Send(session, original, settings, GivenText.Of(parsed.GetValue(target)), allowSpoofing: null);
            VmReceipts.Print(session, receipt);
            return VmReceipts.FailureOf(receipt.Value) is { } failure ? throw failure : ExitCode.Done;
        });
    }

    /// <summary>Creates a clone for <c>kctl create vm --from</c> and for manifests, whose default node is the serving one.</summary>
    /// <param name="source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
    /// <param name="given">The name of the clone, and the settings in which it differs.</param>
    public static Reply<VmReceipt> Send(Session session, string source, CreateVmRequest given, bool? allowSpoofing) => given.AnyNode == true
        ? throw ProblemException.Invalid("the node of a clone is not chosen automatically; --target-node names one", Remedy.ListNodes)
        : Send(session, source, given, given.TargetNode ?? DefaultNode(session, given), allowSpoofing);

    /// <returns>Null if the daemon chooses, because the clone is kept apart.</returns>
    private static string? DefaultNode(Session session, CreateVmRequest given) =>
        string.IsNullOrWhiteSpace(given.Apart) ? session.Client.GetVersion().Value.Node : null;

    private static Reply<VmReceipt> Send(Session session, string source, CreateVmRequest given, string? node, bool? allowSpoofing)
    {
        string[] parts = source.Split('/', 2);
        CreateVmRequest settings = given with { TargetNode = null, AnyNode = null, Disks = null };
        bool isPlain = given.DesiredState is null or "running" or "stopped"
            && settings == new CreateVmRequest { Name = given.Name, DesiredState = given.DesiredState };
        var request = new CopyVmRequest
        {
            Name = given.Name,
            Snapshot = parts.ElementAtOrDefault(1),
            Stopped = given.DesiredState == "stopped" ? true : null,
            TargetNode = node,
            AllowSpoofing = allowSpoofing,
            Settings = isPlain ? null : settings,
        };
        return LongRequest.Run(
            session,
            $"VM '{given.Name}'",
            ($"the task that creates VM '{given.Name}' goes on", Next: Remedy.ListTasks),
            onProgress => session.Client.CopyVm(parts[0], request, onProgress));
    }
}
