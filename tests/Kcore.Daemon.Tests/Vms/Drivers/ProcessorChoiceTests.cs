using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class ProcessorChoiceTests
{
    private static readonly ProcessorModels Old = new("GenuineIntel", ["qemu64-v1", "Haswell-v2", "Westmere-v1", "Haswell-v4", "Haswell-noTSX"]);
    private static readonly ProcessorModels New = Old with { Usable = [.. Old.Usable, "Icelake-Server-v6", "Broadwell-v4", "Icelake-Server-v10"] };
    private static readonly ProcessorModels Amd = new("AuthenticAMD", ["Westmere-v1", "EPYC-Rome-v2", "EPYC-v3", "Haswell-v4"]);
    private static readonly ProcessorChoice Cluster = new([("old", Old.ToFact()!), ("new", New.ToFact()!), ("amd", Amd.ToFact()!)]);

    internal static readonly VmRecord Vm = new()
    {
        Id = 1,
        Name = "db",
        Hypervisor = HypervisorKind.QemuKvm,
        Image = VmImage.None,
        Nics = [],
        Spec = VmSpec.Default,
        IsWanted = true,
        CreatedAt = DateTimeOffset.UnixEpoch,
    };

    [Fact]
    public void A_new_VM_gets_the_best_model_of_all_nodes_of_its_vendor()
    {
        Assert.Equal(new VmProcessor("Haswell-v4", false), Cluster.For(Vm, null, "new", With(New)));
        Assert.Equal("EPYC-Rome-v2", Cluster.For(Vm, " Common", "amd", With(Amd))?.Model);
        Assert.Equal("Icelake-Server-v10", new ProcessorChoice([]).For(Vm, null, "new", With(New))?.Model);
        Assert.Null(Cluster.For(Vm.With(s => s with { MemoryBytes = 1L << 40 }), null, "new", With(New)));
    }

    [Fact]
    public void A_requested_model_must_be_one_that_the_node_can_run()
    {
        Assert.Equal(new VmProcessor("Haswell-noTSX", true), Cluster.For(Vm, "haswell-notsx", "old", With(Old)));
        Assert.Equal(new VmProcessor("host", true), Cluster.For(Vm, "HOST", "old", With(Old)));
        Assert.Throws<RefusedException>(() => Cluster.For(Vm, "Broadwell-v4", "old", With(Old)));
        Assert.Throws<RefusedException>(() => Cluster.For(Vm, "Haswell-v4,+vmx", "old", Launches.Full with { KvmFault = "none" }));
    }

    [Fact]
    public void A_VM_keeps_its_processor_unless_Kcore_has_chosen_one_that_the_node_lacks()
    {
        VmRecord vm = Vm.With(s => s with { Processor = new VmProcessor("Broadwell-v4", false) });
        Assert.Null(Cluster.ForStart(Vm, With(New)));
        Assert.Equal(vm.Spec.Processor, Cluster.ForStart(VmJson.Read(VmJson.Write(vm))!, With(New)));
        Assert.Equal("Haswell-v4", Cluster.ForStart(vm, With(Old))?.Model);
        Assert.Equal("EPYC-Rome-v2", Cluster.ForStart(vm, With(Amd))?.Model);
    }

    [Fact]
    public void The_node_that_holds_the_others_back_is_named() =>
        Assert.Equal("new VMs get the CPU type Haswell-v4, because old cannot run Icelake-Server-v10", Assert.Single(Cluster.Laggards()).Text);

    [Theory]
    [InlineData("Haswell-v4", "GenuineIntel", null)]
    [InlineData("Broadwell-v4", "GenuineIntel", "cannot run the CPU type Broadwell-v4")]
    [InlineData("Haswell-v4", "AuthenticAMD", "another vendor")]
    [InlineData(null, "GenuineIntel", "another model")]
    public void A_running_guest_moves_to_an_older_processor_that_can_run_its_model(string? model, string vendor, string? obstacle)
    {
        HostCapabilities target = With(Old with { Vendor = vendor }) with { Machines = null };
        VmCommand command = QemuCommand.For(Launches.Web with { Processor = model }, target);
        var guest = new LiveGuest("7.2.0", "pc-q35-7.2", command.Arguments, "/a", "/b", new HostProcessor("GenuineIntel 6 106", ["avx512f"], 9), null);

        Exception? refusal = Record.Exception(() => guest.Check(Vm, "old", target, new HostProcessor($"{vendor} 6 60", [], 1)));

        Assert.Contains(obstacle ?? "accepted", refusal?.Message ?? "accepted", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_list_of_the_real_QEMU_is_understood()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-system-x86_64"), "needs QEMU for amd64 (./dev setup installs it)");
        (string answers, _) = await new UnitCommands(TimeProvider.System).AnswerAsync(
            "qemu-system-x86_64", ProcessorModels.Arguments.Replace("kvm", "tcg", StringComparer.Ordinal), default, TimeSpan.FromMinutes(1),
            ProcessorModels.Question);

        ProcessorModels models = ProcessorModels.Parse("GenuineIntel", answers)!;
        Assert.Contains("Westmere-v1", models.Ranked);
        Assert.Equal((null, null), (models.Find("Icelake-Server-v1"), models.Find("max")));
        Assert.Null(ProcessorModels.Parse("GenuineIntel", answers[..(answers.Length / 2)]));
    }

    [Theory]
    [InlineData("\"vme\"", true)]
    [InlineData("\"vme\", \"aes\"", false)]
    public void A_host_that_lacks_only_vme_can_run_a_model(string missing, bool isUsable)
    {
        string answers = $$"""{"return": [{"name": "Westmere-v1", "migration-safe": true, "unavailable-features": [{{missing}}]}]}"""
            + "\n" + """{"return": {"model": {"props": {"avx": true, "avx2": false, "vmx": true}}}}""";

        Assert.Equal(isUsable ? new ProcessorFact("AuthenticAMD", "Westmere-v1", "avx") : null, ProcessorModels.Parse("AuthenticAMD", answers)!.ToFact());
    }

    private static HostCapabilities With(ProcessorModels models) => Launches.Full with { Processors = models };
}
