using System.Collections.Immutable;
using System.CommandLine;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Commands.Vms;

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
        var macs = new Option<string[]>("--mac")
        {
            Description = "another MAC, or new for a free one, as a trial beside the original needs; repeatable, once for each NIC",
            HelpName = "MAC",
        };
        var devices = new Option<string[]>("--device")
        {
            Description = "the device of kctl get devices that replaces one of the old host, such as usb0; none leaves it out; repeatable",
            HelpName = "NAME=ID",
        };
        var bootDisk = new Option<string?>("--boot-disk") { Description = "the disk with the system, by its old name, such as scsi1", HelpName = "NAME" };
        var cpuType = (Option<string?>)VmFlags.OptionOf(VmField.Find("cpuType")!);
        var storage = (Option<string?>)VmFlags.OptionOf(VmField.Find("storageName")!);
        var target = new Option<string?>("--target-node") { Description = "the node that gets the VM (default: this one)", HelpName = "NODE" };
        var dryRun = new Option<bool>("--dry-run") { Description = "only make the checks, and list what is kept, changed and lost" };
        var limit = new RateOption();
        var command = new CommandWithExamples(
            "vm",
            "Create a stopped VM with the disks and the hardware that it had on another hypervisor.",
            "kctl import vm vzdump-qemu-100.vma.zst --network vmbr0=office",
            "kctl import vm db.xml --network br0=office --file vda=/srv/db.qcow2",
            "kctl import vm erp.ova --network office --dry-run")
        {
            file, name, networks, addresses, macs, files, devices, bootDisk, cpuType, storage, target, dryRun, limit,
        };
        return command.Does(open, (parsed, session) =>
        {
            string path = parsed.GetValue(file) is { Length: > 0 } given ? given : throw ProblemException.Invalid("a file is required", parsed.HelpCommand());
            var choices = new ImportChoices
            {
                Name = parsed.GetValue(name),
                Networks = ImportChoices.Pairs(networks.Name, parsed.GetValue(networks)),
                Files = ImportChoices.Pairs(files.Name, parsed.GetValue(files)).ToImmutableDictionary(
                    pair => pair.Key, pair => UserFiles.Expand(session, pair.Value), StringComparer.OrdinalIgnoreCase),
                Addresses = [.. parsed.GetValue(addresses) ?? []],
                Macs = [.. parsed.GetValue(macs) ?? []],
                Devices = ImportChoices.Pairs(devices.Name, parsed.GetValue(devices)),
                BootDisk = parsed.GetValue(bootDisk),
                CpuType = parsed.GetValue(cpuType),
                StorageName = GivenText.Of(parsed.GetValue(storage)),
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
        ImportSummary summary = outcome.Summary;
        ImmutableArray<ImportAdvice> advice = summary.BeforeStart ?? [];
        (document["kept"], document["changed"], document["lost"]) = (ListOf(summary.Kept), ListOf(summary.Changed), ListOf(summary.Lost));
        document["harmlessLosses"] = summary.HarmlessLosses;
        document["beforeStart"] = new JsonArray([.. advice.Select(a => (JsonNode)new JsonObject { ["text"] = a.Text, ["commands"] = ListOf(a.Commands) })]);
        VmReceipts.Print(session, Reply.Of(Encoding.UTF8.GetBytes(document.ToJsonString()), Replies.Json.VmReceipt));
        if (session.Format is OutputFormat.Table or OutputFormat.Wide && !advice.IsEmpty)
        {
            foreach (string line in advice.SelectMany(a => a.Commands.Select(c => $"      {c}").Prepend($"  - {a.Text}")).Prepend("Before you start it:"))
            {
                session.Out.WriteLine(Printable.Of(line));
            }

            session.Out.Flush();
        }

        if (session.IsText && !isDryRun)
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Start it when the original is off for good: kctl start vm {outcome.Spec.Name}"));
        }
    }
}
