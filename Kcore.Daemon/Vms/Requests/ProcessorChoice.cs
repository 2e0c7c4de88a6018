using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Chooses the processor of a VM, so that its running guest can move to all nodes of the same vendor. Pure.</summary>
/// <param name="Nodes">Includes nodes that are down, because VMs move to them when they return.</param>
/// <param name="HasOlderNodes">Whether a node does not publish its models, and would drop that of a VM.</param>
internal sealed record ProcessorChoice(IReadOnlyList<(string Name, ProcessorFact Fact)> Nodes, bool HasOlderNodes = false)
{
    /// <summary>A named model has 40 address bits, and devices need a part of this range.</summary>
    private const long MaxMemory = 900L << 30;

    public static ProcessorChoice Of(CatalogSnapshot now) => new(
        [
            .. from node in now.View.Nodes
               where !node.Value.IsWitness && now.Gossip.Members.Find(node.Key) is not { Status: MemberStatus.Left }
               from fact in (now.View.Origins.GetValueOrDefault(node.Key)?.Others ?? []).OfType<ProcessorFact>()
               select (node.Value.Name, fact),
        ],
        OlderNodes.Below(VmProcessor.Level, now) is not null);

    /// <summary>Refuses a requested model that a host cannot run. Without KVM, the model has no effect.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckUsable(VmRecord vm, string node, HostCapabilities host)
    {
        if (vm.Processor is { IsRequested: true, Model: not VmProcessor.OfHost and var model } && host.Processors is { } known && known.Find(model) is null)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"node {node} cannot run the CPU type '{model}' of VM '{vm.Name}'",
                [$"--cpu-type can be {string.Join(", ", [VmProcessor.Common, VmProcessor.OfHost, .. known.Ranked.DistinctBy(ProcessorModels.GenerationOf)])}"],
                "kctl set vm --help");
        }
    }

    /// <summary>Returns the processor that a user asks for. Null is that of the host, if no named model is possible.</summary>
    /// <param name="asked">Null means <see cref="VmProcessor.Common"/>.</param>
    /// <exception cref="RefusedException">The name is not valid, or the node cannot run the model.</exception>
    public VmProcessor? For(VmRecord vm, string? asked, string node, HostCapabilities host)
    {
        string? word = string.IsNullOrWhiteSpace(asked) ? null : ObjectName.CheckNew(asked, "CPU type");
        VmProcessor? chosen = word?.ToLowerInvariant() switch
        {
            null or VmProcessor.Common => Common(vm, host),
            VmProcessor.OfHost => new VmProcessor(VmProcessor.OfHost, IsRequested: true),
            _ when vm.Hypervisor == HypervisorKind.CloudHypervisor || (host.HasKvm && host.Processors is null) => throw new RefusedException(
                ErrorCode.FailedPrecondition, $"VM '{vm.Name}' cannot have the CPU type '{word}': named types need QEMU on x86_64", next: "kctl doctor"),
            _ => new VmProcessor(host.Processors?.Find(word) ?? word, IsRequested: true),
        };
        CheckUsable(vm with { Processor = chosen }, node, host);
        return chosen;
    }

    /// <summary>Returns the processor for the next start. A model that Kcore has chosen stays for as long as the VM can start with it.</summary>
    public VmProcessor? ForStart(VmRecord vm, HostCapabilities host) =>
        vm.Processor is { IsRequested: false } chosen && host.Processors is { } known && (!known.Ranked.Contains(chosen.Model) || vm.MemoryBytes > MaxMemory)
            ? Common(vm, host)
            : vm.Processor;

    /// <summary>Names the nodes because of which new VMs get an older generation than other nodes can run.</summary>
    public IEnumerable<Finding> Laggards()
    {
        foreach (IGrouping<string, (string Name, ProcessorFact Fact)> vendor in Nodes.GroupBy(node => node.Fact.Vendor, StringComparer.Ordinal))
        {
            string[] all = [.. new ProcessorModels(vendor.Key, [.. vendor.SelectMany(ModelsOf).Distinct(StringComparer.Ordinal)]).Ranked];
            string common = Best(vendor.Key, all) ?? VmProcessor.OfHost;
            string[] better = [.. all.TakeWhile(model => ProcessorModels.GenerationOf(model) != ProcessorModels.GenerationOf(common))];
            if (better.MaxBy(model => vendor.Count(node => ModelsOf(node).Contains(model))) is { } next)
            {
                IEnumerable<string> names = vendor.Where(node => !ModelsOf(node).Contains(next)).Select(node => node.Name).Order(StringComparer.Ordinal);
                yield return new Finding(
                    new("processors", "unequal", vendor.Key),
                    Severity.Warning,
                    $"new VMs get the CPU type {common}, because {string.Join(", ", names)} cannot run {next}");
            }
        }
    }

    private static string[] ModelsOf((string Name, ProcessorFact Fact) node) => node.Fact.Models.Split(' ');

    private VmProcessor? Common(VmRecord vm, HostCapabilities host) =>
        !HasOlderNodes && vm is { Hypervisor: not HypervisorKind.CloudHypervisor, MemoryBytes: <= MaxMemory }
        && host.Processors is { } own && Best(own.Vendor, own.Ranked) is { } model
            ? new VmProcessor(model, IsRequested: false)
            : null;

    private string? Best(string vendor, IEnumerable<string> ranked) =>
        ranked.FirstOrDefault(model => Nodes.All(node => node.Fact.Vendor != vendor || ModelsOf(node).Contains(model)));
}
