using System.Collections.Immutable;
using System.CommandLine;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Ctl.Output;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Commands;

/// <summary>The command <c>kctl import vm</c>.</summary>
internal static class ImportVm
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> file = new("FILE")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description = "a backup (.vma, also compressed) or configuration of Proxmox, a domain of libvirt, an OVA or an OVF; - is standard input",
        };
        var name = new Option<string?>("--as") { Description = "name of the VM (default: the name that it had)", HelpName = "NEW" };
        var networks = new Option<string[]>("--network")
        {
            Description = "the network for the NICs on a bridge or network of the old host, or for one NIC, such as net1; none leaves them out; repeatable",
            HelpName = "OLD=NEW",
        };
        var addresses = new Option<string[]>("--ip") { Description = "the static address that the guest has; repeatable, once for each NIC", HelpName = "IP" };
        var files = new Option<string[]>("--file")
        {
            Description = "where a disk, the UEFI variables or the TPM state is on this host; none leaves it out; repeatable",
            HelpName = "NAME=PATH",
        };
        var target = new Option<string?>("--target-node") { Description = "the node that gets the VM (default: this one)", HelpName = "NODE" };
        var dryRun = new Option<bool>("--dry-run") { Description = "only list what is kept, changed and lost" };
        var limit = new RateOption();
        var command = new CommandWithExamples(
            "vm",
            "Create a stopped VM with the disks and the hardware that it had on another hypervisor.",
            "kctl import vm vzdump-qemu-100.vma.zst --network vmbr0=office",
            "kctl import vm db.xml --network br0=office --file vda=/srv/db.qcow2",
            "kctl import vm erp.ova --network office --dry-run") { file, name, networks, addresses, files, target, dryRun, limit };
        return command.Does(open, (parsed, session) =>
        {
            string path = parsed.GetValue(file) is { Length: > 0 } given ? given : throw ProblemException.Invalid("a file is required", parsed.Example());
            var choices = new ImportChoices
            {
                Name = parsed.GetValue(name),
                Networks = ImportChoices.Pairs(networks.Name, parsed.GetValue(networks)),
                Files = ImportChoices.Pairs(files.Name, parsed.GetValue(files)).ToImmutableDictionary(
                    pair => pair.Key, pair => UserFiles.Expand(session, pair.Value), StringComparer.OrdinalIgnoreCase),
                Addresses = [.. parsed.GetValue(addresses) ?? []],
            };
            var job = new ImportJob(path, choices)
            {
                Input = session.Surroundings.IsInputTerminal ? null : session.Surroundings.Input,
                TargetNode = parsed.GetValue(target),
                Limit = limit.Read(parsed),
                IsDryRun = parsed.GetValue(dryRun),
            };
            Print(session, LocalJob.Run(session, job.Run), job.IsDryRun);
        });
    }

    private static JsonArray ListOf(ImmutableArray<string> lines) => new([.. lines.Select(line => (JsonNode)line)]);

    /// <summary>Prints the receipt of the node. JSON and YAML also have the plan.</summary>
    private static void Print(Session session, ImportOutcome outcome, bool isDryRun)
    {
        JsonNode document = JsonNode.Parse(outcome.Receipt.Json)!;
        document["verb"] = isDryRun ? "would import" : "imported";
        document["spec"] = JsonSerializer.SerializeToNode(outcome.Spec, Replies.Json.CreateVmRequest);
        (document["kept"], document["changed"], document["lost"]) = (ListOf(outcome.Kept), ListOf(outcome.Changed), ListOf(outcome.Lost));
        VmReceipts.Print(session, Reply.Of(Encoding.UTF8.GetBytes(document.ToJsonString()), Replies.Json.VmReceipt));
        if (session.IsText && !isDryRun)
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Start it when the original is off for good: kctl start vm {outcome.Spec.Name}"));
        }
    }
}
