using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>
/// Chooses the CPU of a VM, so that its running guest can move to all nodes of the same vendor: the best model that they all can run, plus the features
/// that they share. The model alone can be far below the hosts, because one missing feature can exclude all newer models. Pure.
/// </summary>
/// <param name="Nodes">Includes nodes that are down, because VMs move to them when they return.</param>
internal sealed record ProcessorChoice(IReadOnlyList<(string Name, ProcessorFact Fact)> Nodes)
{
    /// <summary>A named model has 40 address bits, and devices need a part of this range.</summary>
    private const long MaxMemory = 900L << 30;

    public static ProcessorChoice Of(CatalogSnapshot now) => new(
        [
            .. from node in now.View.Nodes
               where !node.Value.IsWitness && now.Gossip.Members.Find(node.Key) is not { Status: MemberStatus.Left }
               from fact in (now.View.Origins.GetValueOrDefault(node.Key)?.Others ?? []).OfType<ProcessorFact>()
               select (node.Value.Name, fact),
        ]);

    /// <summary>Refuses a requested model that a host cannot run. Without KVM, the model has no effect.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckUsable(VmRecord vm, string node, HostCapabilities host)
    {
        if (vm.Spec.Processor is { IsRequested: true, Model: not VmProcessor.OfHost and var model }
            && host.Processors is { } known && known.Find(model) is null)
        {
            IEnumerable<string> models = known.WithoutReduced().Ranked.DistinctBy(ProcessorModels.GenerationOf);
            throw Errors.Precondition(
                $"node {node} cannot run the CPU type '{model}' of VM '{vm.Name}'",
                Remedy.Run("kctl set vm --help"),
                "--cpu-type can be " + string.Join(", ", [VmProcessor.Common, VmProcessor.OfHost, .. models]));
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
            _ when vm.Hypervisor == HypervisorKind.CloudHypervisor || (host.HasKvm && host.Processors is null) =>
                throw Errors.Precondition(
                $"VM '{vm.Name}' cannot have the CPU type '{word}': named types need QEMU on x86_64", Remedy.RunChecks),
            _ => new VmProcessor(host.Processors?.Find(word) ?? word, IsRequested: true),
        };
        CheckUsable(vm with { Spec = vm.Spec with { Processor = chosen } }, node, host);
        return chosen;
    }

    /// <summary>Returns the processor for the next start. One that Kcore has chosen stays for as long as the VM can start with it.</summary>
    public VmProcessor? ForStart(VmRecord vm, HostCapabilities host)
    {
        if (vm.Spec.Processor is not { IsRequested: false } chosen || host.Processors is not { } own)
        {
            return vm.Spec.Processor;
        }

        string[] present = CpuFeatures.Split(chosen.Features);
        bool hasModel = own.Ranked.Contains(chosen.Model) && vm.Spec.MemoryBytes <= MaxMemory;
        if (hasModel && own.Missing(present.Length > 0 ? present : own.RemovedFrom(chosen.Model)).Length == 0)
        {
            return chosen;
        }

        // The guest may need its features to boot. So it keeps all that this host has, even if another node lacks them.
        IEnumerable<string> kept = own.Features.Intersect(present.Concat(Shared(own)), StringComparer.Ordinal);
        return (hasModel ? chosen : Common(vm, host)) is { } next ? next with { Features = CpuFeatures.Join(kept) } : null;
    }

    /// <summary>Describes what <see cref="ForStart"/> has changed.</summary>
    public static string ChangeOf(VmProcessor before, VmProcessor? after)
    {
        string[] lost = [.. CpuFeatures.Split(before.Features).Except(CpuFeatures.Split(after?.Features), StringComparer.Ordinal)];
        return $"{after?.Describe() ?? VmProcessor.OfHost} instead of {before.Describe()}"
            + (after is null || lost.Length == 0 ? "" : $", without {CpuFeatures.Mention(lost)}");
    }

    /// <summary>Names the nodes because of which new VMs get a lower x86-64 level or an older generation than other nodes can run.</summary>
    public IEnumerable<Finding> Laggards() =>
        from vendor in Nodes.GroupBy(node => node.Fact.Vendor, StringComparer.Ordinal)
        let text = LowerLevel([.. vendor]) ?? OlderGeneration(vendor.Key, [.. vendor])
        where text is not null
        select FindingKinds.CpusUnequal.For(vendor.Key, text);

    private static string[] ModelsOf((string Name, ProcessorFact Fact) node) => node.Fact.Models.Split(' ');

    private static int LevelOf((string Name, ProcessorFact Fact) node) => CpuFeatures.LevelOf(CpuFeatures.Split(node.Fact.Features));

    private static string NamesOf(IEnumerable<(string Name, ProcessorFact Fact)> nodes) =>
        string.Join(", ", nodes.Select(node => node.Name).Order(StringComparer.Ordinal));

    private static string? LowerLevel((string Name, ProcessorFact Fact)[] nodes)
    {
        int lowest = nodes.Min(LevelOf);
        return nodes.Any(node => node.Fact.Features is null) || lowest == nodes.Max(LevelOf)
            ? null
            : $"new VMs get the CPU level {CpuFeatures.LevelName(lowest)}, "
                + $"because {NamesOf(nodes.Where(node => LevelOf(node) == lowest))} cannot run {CpuFeatures.LevelName(lowest + 1)}";
    }

    private string? OlderGeneration(string vendor, (string Name, ProcessorFact Fact)[] nodes)
    {
        string[] all = [.. new ProcessorModels(vendor, [.. nodes.SelectMany(ModelsOf).Distinct(StringComparer.Ordinal)]).Ranked];
        string common = Best(vendor, all) ?? VmProcessor.OfHost;
        IEnumerable<string> better = all.TakeWhile(model => ProcessorModels.GenerationOf(model) != ProcessorModels.GenerationOf(common));
        return better.MaxBy(model => nodes.Count(node => ModelsOf(node).Contains(model))) is { } next
            ? $"new VMs get the CPU type {common}, because {NamesOf(nodes.Where(node => !ModelsOf(node).Contains(next)))} cannot run {next}"
            : null;
    }

    private VmProcessor? Common(VmRecord vm, HostCapabilities host) =>
        vm is { Hypervisor: not HypervisorKind.CloudHypervisor, Spec.MemoryBytes: <= MaxMemory }
        && host.Processors is { } own && Best(own.Vendor, own.Ranked) is { } model
            ? new VmProcessor(model, IsRequested: false) { Features = CpuFeatures.Join(Shared(own)) }
            : null;

    private string? Best(string vendor, IEnumerable<string> ranked) =>
        ranked.FirstOrDefault(model => Nodes.All(node => node.Fact.Vendor != vendor || ModelsOf(node).Contains(model)));

    /// <summary>A node publishes only names that its QEMU knows, so the oldest QEMU accepts the result.</summary>
    private IEnumerable<string> Shared(ProcessorModels own) => Nodes
        .Where(node => node.Fact.Vendor == own.Vendor)
        .Aggregate(own.Features.AsEnumerable(), (shared, node) => shared.Intersect(CpuFeatures.Split(node.Fact.Features), StringComparer.Ordinal));
}
