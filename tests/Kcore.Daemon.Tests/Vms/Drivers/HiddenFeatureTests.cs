using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>Two hosts with the same CPU. The kernel of one hides RDSEED, which all EPYC models have.</summary>
public sealed class HiddenFeatureTests
{
    private static readonly VmRecord Vm = ProcessorChoiceTests.Vm;
    private static readonly ProcessorModels Whole = Probe(hides: false), Hiding = Probe(hides: true);

    [Fact]
    public void A_new_VM_gets_the_generation_of_the_hosts_without_the_feature_and_moves_between_them()
    {
        string option = ProcessorOption.For(Chosen(Whole, Hiding), Whole)!;

        Assert.Matches("^EPYC-Milan-v1,.*rdseed=off", option);
        Assert.Equal(option, ProcessorOption.For(Chosen(Hiding, Whole), Hiding));
        Assert.Equal((null, null), (Obstacle(option, Whole), Obstacle(option, Hiding)));
    }

    [Theory]
    [InlineData("EPYC-Milan-v1")]
    [InlineData("EPYC-Milan-v1,avx2=on")]
    [InlineData("EPYC-Milan-v1,rdseed=on")]
    public void A_guest_that_a_released_version_has_started_moves_only_to_a_host_with_the_feature(string option) =>
        Assert.Equal((null, "its CPU lacks rdseed"), (Obstacle(option, Whole), Obstacle(option, Hiding)));

    [Fact]
    public void After_an_update_of_the_kernel_a_VM_loses_only_the_feature()
    {
        VmProcessor before = Chosen(Whole), after = Next(before);

        Assert.Equal(Chosen(Hiding), after);
        Assert.Same(after, Next(after));
        Assert.Equal(after, Next(before with { Features = null }));
        Assert.EndsWith(", without rdseed", ProcessorChoice.ChangeOf(before, after), StringComparison.Ordinal);

        static VmProcessor Next(VmProcessor processor) =>
            ClusterOf(Hiding).ForStart(Vm.With(s => s with { Processor = processor }), HostOf(Hiding))!;
    }

    [Fact]
    public void Users_cannot_choose_a_model_that_lacks_a_feature() =>
        Assert.NotNull(Record.Exception(() => ClusterOf(Hiding).For(Vm, "EPYC-Milan-v1", "a", HostOf(Hiding))));

    [Fact]
    public void A_new_VM_gets_the_features_of_KVM_unless_a_node_does_not_publish_them()
    {
        Assert.Equal("avx2 kvm-pv-ipi kvm-pv-tlb-flush kvm-pv-unhalt rdseed", Chosen(Whole).Features);
        Assert.Equal("avx2 rdseed", Chosen(Whole, Whole with { Features = ["avx2", "rdseed"] }).Features);
    }

    private static ProcessorModels Probe(bool hides)
    {
        static string Model(string name, string missing) =>
            $"{{'name': '{name}', 'migration-safe': true, 'unavailable-features': [{missing}]}}";
        string hidden = hides ? "'rdseed'" : "'vme'";
        string[] models = [Model("Westmere-v1", ""), Model("EPYC-Milan-v1", hidden), Model("EPYC-Genoa-v1", hidden + ", 'avx512f'")];
        string answers = "{'return': [" + string.Join(", ", models) + "]}\n{'return': {'model': {'props': {'avx2': true, "
            + "'kvm-pv-ipi': true, 'kvm-pv-tlb-flush': true, 'kvm-pv-unhalt': true, 'rdseed': " + (hides ? "false" : "true") + "}}}}";
        return ProcessorModels.Parse("AuthenticAMD", answers.Replace('\'', '"'))!;
    }

    private static string? Obstacle(string option, ProcessorModels target)
    {
        var processor = new HostProcessor("AuthenticAMD 26 68", [], 1);
        var guest = new LiveGuest("7.2.0", "pc-q35-7.2", ["-cpu", option], "/a", "/b", processor, null);
        return ProcessorOption.Obstacle(guest, target, processor);
    }

    private static HostCapabilities HostOf(ProcessorModels models) => Launches.Full with { Processors = models };

    private static ProcessorChoice ClusterOf(params ProcessorModels[] hosts) => new([.. hosts.Select(host => ("a", host.ToFact()!))]);

    private static VmProcessor Chosen(params ProcessorModels[] hosts) => ClusterOf(hosts).For(Vm, null, "a", HostOf(hosts[0]))!;
}
