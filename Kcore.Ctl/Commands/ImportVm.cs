using System.Collections.Immutable;
using System.CommandLine;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Imports;
using Kcore.Ctl.Output;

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
            string path = parsed.GetValue(file) is { Length: > 0 } given ? given : throw CommandFailure.Invalid("a file is required", parsed.Example());
            var choices = new ImportChoices
            {
                Name = parsed.GetValue(name),
                Networks = ImportChoices.Pairs(networks.Name, parsed.GetValue(networks)),
                Files = ImportChoices.Pairs(files.Name, parsed.GetValue(files)).ToImmutableDictionary(
                    pair => pair.Key, pair => UserFiles.Expand(session, pair.Value), StringComparer.OrdinalIgnoreCase),
                Addresses = [.. parsed.GetValue(addresses) ?? []],
            };
            SendingPace? pace = limit.Pace(parsed, session);
            using var sources = new ImportSources(session, choices);
            IImportSource source = sources.Open(path);
            var plan = new ImportPlan(source.Vm, choices, source.Sizes);
            CreateVmRequest request = plan.Request with { TargetNode = parsed.GetValue(target) };
            WritePlan(session, plan);
            CheckNetworks(session, source.Vm, choices);
            byte[] planned = LongRequest.Member(VmFromDisk.Check(session, request, source.DataBytes()), "vm");
            Print(session, plan, parsed.GetValue(dryRun) ? planned : Create(session, source, request, pace), parsed.GetValue(dryRun));
        });
    }

    private static (string Title, IEnumerable<string> Lines)[] PartsOf(ImportPlan plan) =>
        [("Kept", plan.Kept), ("Changed", plan.Changed), ("Lost", plan.Lost.Distinct(StringComparer.Ordinal))];

    private static void WritePlan(Session session, ImportPlan plan)
    {
        foreach ((string title, IEnumerable<string> lines) in session.IsText ? PartsOf(plan) : [])
        {
            session.Out.WriteLine($"{title}:");
            foreach (string line in lines.DefaultIfEmpty("nothing"))
            {
                session.Out.WriteLine($"  {Printable.Of(line)}");
            }
        }

        session.Out.Flush();
    }

    /// <summary>The node would refuse these networks too, but it does not know their old names.</summary>
    private static void CheckNetworks(Session session, ForeignVm vm, ImportChoices choices)
    {
        ImmutableArray<string> existing = ObjectNames.Existing(session.Client, "network");
        if (vm.Nics.Find(n => choices.NetworkOf(n) == n.Nic.Network && !existing.Contains(n.Nic.Network)) is { } unmapped)
        {
            throw CommandFailure.Invalid(
                $"{unmapped.Key} was on '{unmapped.Nic.Network}', and the cluster has no network of this name",
                "kctl get networks",
                $"--network {CommandText.Quoted($"{unmapped.Nic.Network}=NETWORK")} chooses one");
        }

        if (vm.Nics.GroupBy(choices.NetworkOf, StringComparer.Ordinal).FirstOrDefault(nics => nics.Skip(1).Any()) is { } shared)
        {
            throw CommandFailure.Invalid(
                $"{string.Join(" and ", shared.Select(n => n.Key))} would be on network '{shared.Key}', and a VM has one NIC on each network",
                "kctl get networks",
                $"--network {shared.Last().Key}=NETWORK chooses another one, and --network {shared.Last().Key}=none leaves the NIC out");
        }
    }

    private static byte[] Create(Session session, IImportSource source, CreateVmRequest request, SendingPace? pace)
    {
        var upload = new DiskUpload(session, request);
        return upload.OrUndo(next: "kctl get vms", () =>
        {
            FirmwareState firmware = source.CopyTo(upload, pace);
            upload.Complete(FirmwareState.Packed(firmware.Variables), FirmwareState.Packed(firmware.Tpm));
            return CreateVm.Send(session, Routes.Vms, request);
        });
    }

    /// <summary>Prints the receipt of the node. JSON and YAML also have the plan.</summary>
    private static void Print(Session session, ImportPlan plan, byte[] receipt, bool isDryRun)
    {
        JsonNode document = JsonNode.Parse(receipt)!;
        document["verb"] = isDryRun ? "would import" : "imported";
        document["spec"] = JsonSerializer.SerializeToNode(plan.Request, Replies.Json.CreateVmRequest);
        foreach ((string title, IEnumerable<string> lines) in PartsOf(plan))
        {
            document[title.ToLowerInvariant()] = new JsonArray([.. lines.Select(line => (JsonNode)line)]);
        }

        VmReceipts.Print(session, Encoding.UTF8.GetBytes(document.ToJsonString()));
        if (session.IsText && !isDryRun)
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"Start it when the original is off for good: kctl start vm {plan.Request.Name}"));
        }
    }
}
