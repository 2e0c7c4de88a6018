using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class SharedFeaturesTests
{
    private static readonly VmRecord Vm = ProcessorChoiceTests.Vm;
    private static readonly RecordedCpu Mini = RecordedCpu.Named("N100");
    private static readonly RecordedCpu Old = RecordedCpu.Named("Core-i5-650");
    private static readonly RecordedCpu Server = RecordedCpu.Named("Xeon-Platinum-9242");
    private static readonly RecordedCpu Ryzen = RecordedCpu.Named("Ryzen-9-3900X-12-Core");

    [Fact]
    public void Each_real_CPU_gets_its_level_alone_and_the_lowest_level_of_its_vendor_in_each_mixed_cluster()
    {
        (RecordedCpu Cpu, HostCapabilities Host, ProcessorFact Fact)[] all = [.. RecordedCpu.All.Select(cpu => (cpu, HostOf(cpu), cpu.Probe().ToFact()!))];
        for (int members = 1; members < 1 << all.Length; members++)
        {
            (RecordedCpu Cpu, HostCapabilities Host, ProcessorFact Fact)[] nodes = [.. all.Where((_, i) => ((members >> i) & 1) == 1)];
            var cluster = new ProcessorChoice([.. nodes.Select(node => (node.Cpu.Name, node.Fact))]);
            foreach ((RecordedCpu cpu, HostCapabilities host, _) in nodes)
            {
                VmProcessor chosen = cluster.For(Vm, null, cpu.Name, host)!;

                (RecordedCpu Cpu, HostCapabilities Host, ProcessorFact Fact)[] peers = [.. nodes.Where(node => node.Cpu.Vendor == cpu.Vendor)];
                Assert.Equal($"x86-64-v{peers.Min(peer => peer.Cpu.Level)}", chosen.LevelName());
                Assert.All(peers, peer => Assert.Same(chosen, cluster.ForStart(Vm.With(s => s with { Processor = chosen }), peer.Host)));
            }
        }
    }

    [Fact]
    public void A_CPU_without_PCID_gets_AVX2_and_its_defences_on_top_of_an_old_model()
    {
        Assert.False(Mini.Has("pcid"));

        HashSet<string> option = new(OptionOf(Chosen(Mini), Mini).Split(','), StringComparer.Ordinal);

        Assert.Subset(option, Set("IvyBridge-v2 avx2=on bmi2=on fma=on movbe=on abm=on sha-ni=on vaes=on md-clear=on ssbd=on arch-capabilities=on"));
        Assert.Empty(option.Intersect(Set("pcid=on vmx=on intel-pt=on arch-lbr=on pdcm=on monitor=on"), StringComparer.Ordinal));
    }

    [Fact]
    public void A_guest_on_AMD_gets_the_defences_of_AMD_and_not_the_register_of_Intel()
    {
        Assert.True(Ryzen.Has("arch-capabilities") && Ryzen.Has("svm"));

        string[] features = CpuFeatures.Split(Chosen(Ryzen, Old).Features);

        Assert.Contains("amd-ssbd", features);
        Assert.Empty(features.Intersect(Set("arch-capabilities rdctl-no svm npt"), StringComparer.Ordinal));
    }

    [Fact]
    public void A_new_VM_gets_no_features_while_the_fact_of_a_node_has_none()
    {
        var cluster = new ProcessorChoice([("server", Server.Probe().ToFact()! with { Features = null })]);

        Assert.Equal(new VmProcessor("IvyBridge-v2", false), cluster.For(Vm, null, "mini", HostOf(Mini)));
    }

    [Fact]
    public void A_VM_keeps_its_CPU_when_nodes_come_and_go_until_the_user_chooses_again()
    {
        VmRecord released = Vm.With(s => s with { Processor = new VmProcessor("IvyBridge-v2", false) });
        VmRecord rich = Vm.With(s => s with { Processor = Chosen(Mini) });

        Assert.Equal(released.Spec.Processor, ClusterOf(Mini).ForStart(VmJson.Read(VmJson.Write(released))!, HostOf(Mini)));
        Assert.Equal(rich.Spec.Processor, ClusterOf(Mini, Old).ForStart(VmJson.Read(VmJson.Write(rich))!, HostOf(Mini)));
        Assert.Equal(rich.Spec.Processor, ClusterOf(Mini).For(released, "common", "mini", HostOf(Mini)));
        Assert.Equal("x86-64-v2", ClusterOf(Mini, Old).For(rich, "common", "mini", HostOf(Mini))?.LevelName());
    }

    [Theory]
    [InlineData("N100")]
    [InlineData("Ryzen-9-3900X-12-Core")]
    public void After_a_failover_a_VM_loses_only_what_its_new_node_lacks(string name)
    {
        var target = RecordedCpu.Named(name);
        ProcessorChoice cluster = ClusterOf(Server, Old, RecordedCpu.Named("Opteron-6234"), target);

        VmProcessor next = cluster.ForStart(Vm.With(s => s with { Processor = Chosen(Server) }), HostOf(target))!;

        Assert.Equal("x86-64-v3", next.LevelName());
        Assert.Contains(next.Model, target.Probe().Ranked);
        Assert.All(CpuFeatures.Split(next.Features), feature => Assert.True(target.Has(feature), feature));
    }

    [Fact]
    public void A_running_guest_migrates_only_to_a_node_with_all_its_features()
    {
        Assert.Null(Migrate(Chosen(Mini, Server)));
        Assert.Contains("its CPU lacks avx-vnni, ", Migrate(Chosen(Mini))?.Message, StringComparison.Ordinal);

        static Exception? Migrate(VmProcessor processor)
        {
            HostCapabilities target = HostOf(Server) with { Machines = null };
            VmCommand command = QemuCommand.For(Launches.Web with { Processor = OptionOf(processor, Mini) }, target);
            Assert.Contains(OptionOf(processor, Mini), command.Arguments);
            var guest = new LiveGuest("7.2.0", "pc-q35-7.2", command.Arguments, "/a", "/b", new HostProcessor("GenuineIntel 6 190", [], 1), null);
            return Record.Exception(() => guest.Check(Vm, "server", target, new HostProcessor("GenuineIntel 6 85", [], 1)));
        }
    }

    [Fact]
    public void The_node_that_lowers_the_level_is_named() => Assert.Equal(
        "new VMs get the CPU level x86-64-v2, because Core-i5-650 cannot run x86-64-v3", Assert.Single(ClusterOf(Mini, Old, Server, Ryzen).Laggards()).Text);

    [Fact]
    public void The_largest_fact_fits_into_the_catalog()
    {
        var host = new ProcessorModels("GenuineIntel", [.. Enumerable.Range(1, 200).Select(version => $"Cascadelake-Server-v{version}")])
        {
            Features = [.. CpuFeatures.Of("GenuineIntel")],
        };

        Assert.InRange(FactCodec.Encode(host.ToFact()!).Length, 1, WireLimits.ValueBytes);
    }

    [Fact]
    public async Task The_real_QEMU_accepts_the_features_that_it_has_reported()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-system-x86_64"), "needs QEMU for amd64 (./dev setup installs it)");
        var commands = new UnitCommands(TimeProvider.System);
        string[] arguments = [.. ProcessorModels.Arguments.Replace("kvm", "tcg", StringComparer.Ordinal)];
        (string answers, _) = await commands.AnswerAsync("qemu-system-x86_64", arguments, default, TimeSpan.FromMinutes(1), ProcessorModels.Question);
        HostCapabilities host = Launches.Full with { Processors = ProcessorModels.Parse("GenuineIntel", answers) };
        VmProcessor chosen = new ProcessorChoice([]).For(Vm, null, "here", host)!;

        (_, string? failure) = await commands.AnswerAsync(
            "qemu-system-x86_64",
            ["-M", "q35", .. arguments[2..], "-S", "-cpu", ProcessorOption.For(chosen, null)!],
            default,
            TimeSpan.FromMinutes(1),
            ProcessorModels.Question);

        Assert.Equal(("x86-64-v3", null), (chosen.LevelName(), failure));
    }

    private static HashSet<string> Set(string words) => new(words.Split(' '), StringComparer.Ordinal);

    private static HostCapabilities HostOf(RecordedCpu cpu) => Launches.Full with { Processors = cpu.Probe() };

    private static ProcessorChoice ClusterOf(params RecordedCpu[] cpus) => new([.. cpus.Select(cpu => (cpu.Name, cpu.Probe().ToFact()!))]);

    /// <summary>Returns the CPU of a new VM on the first node.</summary>
    private static VmProcessor Chosen(params RecordedCpu[] cpus) => ClusterOf(cpus).For(Vm, null, cpus[0].Name, HostOf(cpus[0]))!;

    private static string OptionOf(VmProcessor processor, RecordedCpu cpu) => ProcessorOption.For(processor, cpu.Probe())!;
}
