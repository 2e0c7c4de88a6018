using System.Globalization;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Runs single passes with the real kernel, while other programs change its state between the rounds.</summary>
public sealed class PassTests
{
    [Fact]
    public async Task Repairs_are_also_limited_when_another_program_reverts_them_within_one_pass()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        using RulesetReader rulesets = new(home, new NftProcess(home, TimeProvider.System));
        DataplanePass pass = NewPass(lab, home, socket, rulesets);
        DesiredState desired = DesiredStateBuilder.From(
            new DataplaneIntent(node.Self, [LabNode.Overlay() with { Peers = [LabNode.Peer(2)] }], [Intents.Vtep(2)]));
        await pass.RunAsync(desired, readNft: true, readForeign: true, _ => TimeSpan.Zero, _ => { }, TimeSpan.Zero, CancellationToken.None);

        RepairThrottle fights = new();
        int repairs = 0;
        Remove(socket);
        PassResult result = await pass.RunAsync(
            desired,
            readNft: false,
            readForeign: false,
            step => fights.AllowedAt(step.Device, TimeSpan.FromSeconds(1)),
            step =>
            {
                repairs = fights.Note(step.Step.Device, TimeSpan.FromSeconds(1));
                Remove(socket);
            },
            TimeSpan.FromSeconds(1),
            CancellationToken.None);

        Assert.Equal(RepairThrottle.FightCount, repairs);
        Assert.Equal(TimeSpan.FromSeconds(2), result.NextAllowed);
    }

    [Fact]
    public async Task After_a_change_of_NICs_alone_a_complete_pass_finds_nothing_to_do()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        using RulesetReader rulesets = new(home, new NftProcess(home, TimeProvider.System));
        DataplanePass pass = NewPass(lab, home, socket, rulesets);
        DesiredState? last = null;
        Dictionary<int, string> containers = new[] { 3, 5 }.ToDictionary(h => h, h => $"/run/netns/{lab.AddNamespace($"c{h}")}");
        List<DataplaneStep> made = [];

        // The first NIC of a network needs a complete pass.
        foreach ((int[] hosts, bool isAlone) in ((int[], bool)[])[([1, 2], false), ([1, 2, 3], true), ([3], true), ([4, 3, 2], true)])
        {
            DesiredState desired = With(hosts);
            PartialChange? change = pass.ChangeUntil(desired);
            Assert.Equal(isAlone, change is not null);
            if (change is not null)
            {
                Assert.NotNull(await pass.ChangeAsync(change, desired, (_, _) => true, _ => { }, () => { }, default));
            }

            made.Clear();
            await pass.RunAsync(desired, readNft: true, readForeign: true, _ => TimeSpan.Zero, s => made.Add(s.Step), TimeSpan.Zero, CancellationToken.None);
            Assert.Equal(isAlone, made.Count == 0);
            last = desired;
        }

        // No notification that a change of NICs causes needs a complete pass. The bridge of another program marks their end.
        ChangeFilter filter = (await pass.RunAsync(last!, readNft: true, readForeign: true, _ => TimeSpan.Zero, _ => { }, TimeSpan.Zero, CancellationToken.None)).Filter;
        using KernelMonitor monitor = home.OpenMonitor();
        DesiredState more = With([4, 2, 5, 6]);
        PartialChange changed = pass.ChangeUntil(more)!;
        filter = filter.With(changed, (await pass.ChangeAsync(changed, more, (_, _) => true, _ => { }, () => { }, default))!);
        KernelLab.Ip(node.Namespace, "link add end type bridge");
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        List<KernelChange> echoes = await monitor.ReadAsync(timeout.Token).TakeWhile(c => c is not KernelChange.Link { Info.Name: "end" }).ToListAsync(timeout.Token);
        Assert.Contains(echoes, c => filter.DeviceOf(c) == Nic(6).Device);
        Assert.All(echoes, c => Assert.True(filter.DeviceOf(c) is not null || !filter.Concerns(c), c.ToString()));

        // Another program sends the frames for a new NIC of the other node elsewhere.
        KernelChange.Neighbour far = echoes.OfType<KernelChange.Neighbour>().First(c => c.Info.Table == NeighbourTable.Fdb && Intents.Vtep(2).Equals(c.Info.Destination) && !c.Removed);
        Assert.True(filter.Concerns(far with { Info = far.Info with { Destination = Intents.Vtep(3) } }));
        Assert.True(filter.Concerns(far with { Removed = true }));

        // Such notifications lead to a read of these NICs.
        string[] devices = [.. ((int[])[2, 3, 4, 5, 6]).Select(host => Nic(host).Device)];
        Assert.True(pass.HasDevices(devices, []));

        // This holds for all NICs, also for a removed one, and after a complete pass. Otherwise each complete pass would cause the next one.
        string tap = Nic(2).Device;
        string[] blows = [$"link delete {Nic(5).Device}", $"link set {tap} down", $"link set {tap} nomaster", $"link set {tap} type bridge_slave learning on"];
        foreach (string blow in blows)
        {
            KernelLab.Ip(node.Namespace, blow);
            Assert.True(pass.HasDevices([Nic(4).Device], []), blow);
            Assert.False(pass.HasDevices(devices, []), blow);
            await pass.RunAsync(more, readNft: true, readForeign: true, _ => TimeSpan.Zero, _ => { }, TimeSpan.Zero, CancellationToken.None);
            Assert.True(pass.HasDevices(devices, []), blow);
        }

        // The entry of a NIC is always read, other entries of its port only after a notification.
        KernelLab.In(node.Namespace, $"bridge fdb replace {DerivedNames.MacText(Nic(4).Mac)} dev {tap} master static");
        Assert.Equal(
            (false, true, false), (pass.HasDevices([Nic(4).Device], []), pass.HasDevices([tap], []), pass.HasDevices([tap], [tap])));

        // The other node has as many NICs.
        DesiredState With(int[] hosts) => DesiredStateBuilder.From(
            new DataplaneIntent(node.Self, [LabNode.Overlay([.. hosts.Select(Nic)]) with { RemoteNics = [.. hosts.Select(h => Intents.Remote($"far{h}", 20 + h, 2))] }], [Intents.Vtep(2)])
            {
                Transit = Intents.Transit(1, 2),
            },
            last);

        LocalNicIntent Nic(int host) => containers.TryGetValue(host, out string? path) ? Intents.Netns($"box{host}", host, path) : Intents.Tap($"vm{host}", host);
    }

    [Fact]
    public async Task A_port_of_another_program_becomes_a_NIC_and_gets_another_name_without_a_complete_pass()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        using RulesetReader rulesets = new(home, new NftProcess(home, TimeProvider.System));
        DataplanePass pass = NewPass(lab, home, socket, rulesets);
        LocalNicIntent vm = Intents.Tap("vm", 1);
        DesiredState? last = null;
        await CompleteAsync(With(vm), _ => { });

        const string AddPort = "link add kv-1 master kbr-prod up type veth peer name kv-2";
        KernelLab.Ip(node.Namespace, AddPort);
        int port = socket.FindLink("kv-1")!.Index;
        Assert.False(pass.HasReceived(port));
        KernelLab.In(node.Namespace, "bridge fdb add 52:54:00:99:99:99 dev kv-1 master static");
        Assert.True(pass.HasReceived(port));
        ReconcileStatus status = (await CompleteAsync(last!, _ => { })).ToStatus(last!.Of!, ReconcileStatus.None, DateTimeOffset.UnixEpoch, TimeSpan.Zero);
        LocalNicIntent unnamed = Intents.Tap("unnamed", 2) with { Device = "kv-1", Attachment = new NicAttachment.Adopted(Assert.Single(status.GuestPorts).Identity) };
        foreach (LocalNicIntent nic in (LocalNicIntent[])[unnamed, unnamed with { Name = "web" }])
        {
            PartialChange change = Assert.IsType<PartialChange>(pass.ChangeUntil(With(vm, nic)));
            Assert.NotNull(await pass.ChangeAsync(change, last, (_, _) => true, _ => { }, () => { }, default));
            status = status.With(change, DateTimeOffset.UnixEpoch, TimeSpan.Zero);
            Assert.Empty(status.GuestPorts);
            Assert.Equal(["vm", nic.Name], status.Networks["prod"].Nics.Keys.OrderBy(name => name != "vm"));
            await CompleteAsync(last, s => Assert.Fail($"left to do: {s.Step}"));
        }

        // The port stays after its NIC, and has to be listed again.
        DesiredState both = last;
        Assert.Null(pass.ChangeUntil(With(vm)));

        // Changes by hand are found, and the complete pass repairs them.
        foreach (string blow in (string[])["ip link set kv-1 type bridge_slave locked off", $"bridge fdb del {DerivedNames.MacText(unnamed.Mac)} dev kv-1 master"])
        {
            Assert.True(pass.HasDevices(["kv-1"], []), blow);
            KernelLab.In(node.Namespace, blow);
            Assert.False(pass.HasDevices(["kv-1"], []), blow);
            await CompleteAsync(both, _ => { });
        }

        // A port that has left, and a new one with the same name, need a complete pass.
        Assert.True(pass.HasDevices(["kv-1"], []));
        KernelLab.Ip(node.Namespace, "link set kv-1 nomaster");
        Assert.False(pass.HasDevices(["kv-1"], []));
        KernelLab.Ip(node.Namespace, "link delete kv-1");
        KernelLab.Ip(node.Namespace, AddPort);
        Assert.False(pass.HasDevices(["kv-1"], []));
        Assert.Equal("kv-1", Assert.Single((await CompleteAsync(both, _ => { })).GuestPorts).Device);

        DesiredState With(params LocalNicIntent[] nics) => last = DesiredStateBuilder.From(new DataplaneIntent(node.Self, [LabNode.Overlay(nics)], [Intents.Vtep(2)]), last);

        Task<PassResult> CompleteAsync(DesiredState desired, Action<StepResult> made) =>
            pass.RunAsync(desired, readNft: true, readForeign: true, _ => TimeSpan.Zero, made, TimeSpan.Zero, CancellationToken.None);
    }

    [Fact]
    public async Task A_device_that_another_program_makes_at_the_same_moment_stays_as_it_is()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        SysctlFiles sysctls = new(home, new SysctlJournal(Path.Combine(lab.Folder, "sysctl.json")));
        UplinkJournal uplinks = new UplinkJournal(Path.Combine(lab.Folder, "uplinks.json"));
        using RulesetReader rulesets = new(home, new NftProcess(home, TimeProvider.System));
        DesiredState desired = DesiredStateBuilder.From(
            new DataplaneIntent(node.Self, [LabNode.Overlay() with { Peers = [LabNode.Peer(2)] }], [Intents.Vtep(2)]));
        ObservedState observed = new KernelReader(home, socket, sysctls, uplinks, TimeProvider.System).Read(desired, nft: null);

        // Docker creates this device at boot.
        KernelLab.Ip(node.Namespace, "link add docker0 type bridge");
        string before = KernelLab.Ip(node.Namespace, "-d address show dev docker0");
        List<StepResult> results = await new StepExecutor(home, socket, sysctls, uplinks, rulesets).ApplyAsync(Planner.Plan(desired, observed), observed, CancellationToken.None);

        Assert.Equal(before, KernelLab.Ip(node.Namespace, "-d address show dev docker0"));
        Assert.DoesNotContain(results, r => r.Step is DataplaneStep.CreateLink && r.Error is not null);
    }

    [Fact]
    public async Task Full_looks_at_tables_that_nobody_changed_start_no_process_and_write_nothing()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        CountedNftables nft = new(new NftProcess(home, TimeProvider.System));
        using RulesetReader rulesets = new(home, nft);
        DataplanePass pass = NewPass(lab, home, socket, rulesets);
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"));
        await FullAsync(overlay);
        nft.Forget();

        using (KernelMonitor monitor = home.OpenMonitor())
        {
            await FullAsync(overlay);
            await FullAsync(overlay);
            Assert.Empty(await HeardAsync(monitor));
        }

        Assert.Equal((0, 0, 0), nft.Calls);

        // Packets do not change the tables, but their counts are still reported.
        KernelLab.Ip(web, "addr add 10.88.0.77/32 dev eth0");
        KernelLab.TryRun("ip", $"netns exec {web} ping -c 2 -i 0.1 -W 1 -I 10.88.0.77 10.88.0.1");
        Assert.Contains(GuestGuard.Drops((await FullAsync(overlay)).Nft), d => d is { Device: "tap-00000001", Count.Packets: > 0 });
        Assert.Equal((0, 0, 0), nft.Calls);

        // A change by another program is read, but only once.
        KernelLab.In(node.Namespace, "nft add table inet stranger");
        await FullAsync(overlay);
        await FullAsync(overlay);
        Assert.Equal((1, 1, 0), nft.Calls);

        // Kcore's own change does not cause another read of the other programs' tables.
        nft.Forget();
        await FullAsync(overlay with { OutboundNat = false });
        Assert.Equal((0, 0, 1), nft.Calls);

        // Damage to Kcore's own rules is found without a notification.
        nft.Forget();
        KernelLab.In(node.Namespace, "nft flush chain bridge kcore guests");
        PassResult repaired = await FullAsync(overlay with { OutboundNat = false });
        Assert.Equal(1, nft.Calls.Replaced);
        Assert.True(repaired.Plan.IsEmpty);
        Assert.Contains("guest_pairs", KernelLab.In(node.Namespace, "nft list chain bridge kcore guests"), StringComparison.Ordinal);

        Task<PassResult> FullAsync(OverlayIntent intent) => pass.RunAsync(
            DesiredStateBuilder.From(new DataplaneIntent(node.Self, [intent], [Intents.Vtep(2)])),
            readNft: true, readForeign: true, _ => TimeSpan.Zero, _ => { }, TimeSpan.Zero, CancellationToken.None);
    }

    [Fact]
    public async Task Entries_are_repaired_also_if_a_MAC_moved_to_another_port_or_a_device_was_replaced()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        SysctlFiles sysctls = new(home, new SysctlJournal(Path.Combine(lab.Folder, "sysctl.json")));
        UplinkJournal uplinks = new UplinkJournal(Path.Combine(lab.Folder, "uplinks.json"));
        using RulesetReader rulesets = new(home, new NftProcess(home, TimeProvider.System));
        KernelReader reader = new(home, socket, sysctls, uplinks, TimeProvider.System);
        DataplanePass pass = new(reader, new StepExecutor(home, socket, sysctls, uplinks, rulesets), rulesets);
        OverlayIntent overlay = LabNode.Overlay(Intents.Tap("a", 5), Intents.Tap("b", 6) with { Device = "tap-b" }) with { Peers = [LabNode.Peer(2)] };
        DesiredState desired = DesiredStateBuilder.From(new DataplaneIntent(node.Self, [overlay, Other(overlay)], [Intents.Vtep(2)]));
        await LookAsync();
        await LookAsync();

        // The check whether a bridge is settled ignores neighbour entries, so missing ones must be found separately.
        KernelLab.Ip(node.Namespace, "neigh flush dev kbr-prod nud permanent");
        Assert.Equal(2, (await LookAsync()).Count(s => s is DataplaneStep.SetEntry { Entry: Neighbour { Device: "kbr-prod" } }));

        int b = socket.FindLink("tap-b")!.Index;
        Remove(socket);
        Assert.Contains(await LookAsync(), s => s is DataplaneStep.SetEntry { Entry: TunnelEntry { IsFlood: true } });

        // The kernel reports only the port that a MAC moves to, not the port that it leaves.
        RouteBatch moved = new();
        moved.ReplaceFdbLocal(b, overlay.LocalNics[0].Mac);
        socket.Execute(moved).ThrowIfFailed();
        Assert.Contains(await LookAsync(), s => s is DataplaneStep.SetEntry { Entry: BridgeEntry { Device: "tap-00000005" } });

        // If a device is deleted, its entries are deleted first. The device that replaces it has none of them.
        KernelLab.Ip(node.Namespace, "link del vxlan14458");
        Assert.Contains(await LookAsync(), s => s is DataplaneStep.CreateLink { Device: "vxlan14458" });
        KernelLab.Ip(node.Namespace, "link set tap-00000005 nomaster");
        Assert.Contains(await LookAsync(), s => s is DataplaneStep.ChangeLink { Device: "tap-00000005" });

        async Task<List<DataplaneStep>> LookAsync()
        {
            List<DataplaneStep> made = [];
            PassResult result = await pass.RunAsync(
                desired, readNft: true, readForeign: false, _ => TimeSpan.Zero, s => made.Add(s.Step), TimeSpan.Zero, CancellationToken.None);
            Assert.True(result.Plan.IsEmpty && result.Failures.IsEmpty, PlanRenderer.Text(result.Plan));

            // A new reader without any cache must not find anything to do either.
            Assert.True(Planner.Plan(desired, new KernelReader(home, socket, sysctls, uplinks, TimeProvider.System).Read(desired, result.Nft)).IsEmpty);
            return made;
        }

        static OverlayIntent Other(OverlayIntent like) => like with
        {
            Name = "other",
            Uid = new NetworkUid(77),
            Vni = 14459,
            Bridge = "kbr-other",
            VxlanDevice = "vxlan14459",
            Gateway = System.Net.IPAddress.Parse("10.89.0.1"),
            LocalNics = [],
        };
    }

    [Fact]
    public async Task A_table_that_is_replaced_goes_on_with_what_was_counted_until_then()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"));
        node.Start(locksTables: false);
        await node.ConvergeAsync(overlay);
        KernelLab.Ip(web, "addr add 10.88.0.77/32 dev eth0");
        KernelLab.TryRun("ip", $"netns exec {web} ping -c 2 -i 0.1 -W 1 -I 10.88.0.77 10.88.0.1");

        // The counters have not been read since the drops. If rules are missing, the whole table is written again.
        KernelLab.In(node.Namespace, "nft flush chain bridge kcore leave");
        await KernelLab.UntilAsync(() => KernelLab.In(node.Namespace, "nft list chain bridge kcore leave").Contains("gateways4", StringComparison.Ordinal), "the rules");

        Assert.Matches("\"tap-00000001\" counter packets [1-9]", KernelLab.In(node.Namespace, "nft list table bridge kcore"));
    }

    internal static DataplanePass NewPass(KernelLab lab, HomeNamespace home, RouteSocket socket, RulesetReader rulesets)
    {
        SysctlFiles sysctls = new(home, new SysctlJournal(Path.Combine(lab.Folder, "sysctl.json")));
        UplinkJournal uplinks = new(Path.Combine(lab.Folder, "uplinks.json"));
        return new(new KernelReader(home, socket, sysctls, uplinks, TimeProvider.System), new StepExecutor(home, socket, sysctls, uplinks, rulesets), rulesets);
    }

    /// <summary>Returns the changes that the kernel reports within 50 ms.</summary>
    private static async Task<List<KernelChange>> HeardAsync(KernelMonitor monitor)
    {
        List<KernelChange> heard = [];
        using CancellationTokenSource enough = new(TimeSpan.FromMilliseconds(50));
        try
        {
            await foreach (KernelChange change in monitor.ReadAsync(enough.Token))
            {
                heard.Add(change);
            }
        }
        catch (OperationCanceledException)
        {
            // The 50 ms are over.
        }

        return heard;
    }

    /// <summary>Counts the calls of the real implementation.</summary>
    private sealed class CountedNftables(INftables real) : INftables
    {
        public (int Read, int Foreign, int Replaced) Calls { get; private set; }

        public void Forget() => Calls = default;

        public Task<NftTables?> ReadAsync(CancellationToken cancellationToken)
        {
            Calls = Calls with { Read = Calls.Read + 1 };
            return real.ReadAsync(cancellationToken);
        }

        public Task<ForeignRuleset> ReadForeignAsync(CancellationToken cancellationToken)
        {
            Calls = Calls with { Foreign = Calls.Foreign + 1 };
            return real.ReadForeignAsync(cancellationToken);
        }

        public Task ReplaceAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken)
        {
            Calls = Calls with { Replaced = Calls.Replaced + 1 };
            return real.ReplaceAsync(tables, before, cancellationToken);
        }

        public Task ChangeAsync(
            IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added, CancellationToken cancellationToken) =>
            real.ChangeAsync(gone, added, cancellationToken);
    }

    private static void Remove(RouteSocket socket)
    {
        RouteBatch batch = new();
        batch.DeleteFdbFlood(socket.FindLink("vxlan14458")!.Index, Intents.Vtep(2));
        Assert.Empty(socket.Execute(batch).Failures.Select(f => string.Create(CultureInfo.InvariantCulture, $"{f.Index}: {f.Error}")));
    }
}
