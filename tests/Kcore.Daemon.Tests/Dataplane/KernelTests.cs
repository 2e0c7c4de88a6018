using System.Diagnostics;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Tests the data plane with the real kernel, in network namespaces of the test.</summary>
public sealed class KernelTests
{
    [Fact]
    public async Task A_new_node_needs_no_complete_pass_and_its_entries_are_still_repaired()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        OverlayIntent overlay = LabNode.Overlay();
        await node.ConvergeAsync(With(2));

        // The notifications of new devices arrive for a while and cause passes. The join that follows them must not.
        int last = 2;
        await Until.SeenAsync("a join without a complete pass", async () =>
        {
            long passes = node.Loop.CompletePasses;
            await node.ConvergeAsync(With(++last));
            await node.ConvergeAsync(With(++last));
            return node.Loop.CompletePasses == passes ? null : $"the join of node {last} caused one";
        });

        Assert.Equal(last - 1, Fdb(node, "vxlan14458").Count(e => e.StartsWith("00:00:00:00:00:00", StringComparison.Ordinal)));
        KernelLab.In(node.Namespace, $"bridge fdb del 00:00:00:00:00:00 dev vxlan14458 dst {Intents.Vtep(last)} self");
        await KernelLab.UntilAsync(() => !node.Repairs.IsEmpty, "the repair");
        Assert.Contains($"00:00:00:00:00:00 dst {Intents.Vtep(last)} self permanent", Fdb(node, "vxlan14458"));

        DataplaneIntent With(int nodes)
        {
            int[] others = [.. Enumerable.Range(2, nodes - 1)];
            return new DataplaneIntent(node.Self, [overlay with { Peers = [.. others.Select(LabNode.Peer)] }], [.. others.Select(Intents.Vtep)])
            {
                Transit = Intents.Transit(150, others),
            };
        }
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Guests_of_one_overlay_on_two_nodes_reach_each_other_and_damage_is_repaired_within_a_second_112()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1);
        LabNode b = lab.AddNode(2);
        string web = lab.AddNamespace("web");
        string db = lab.AddNamespace("db");
        a.Start(locksTables: false);
        b.Start();
        string before = Snapshot(a);
        OverlayIntent onA = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"), Intents.Tap("vm", 5)) with
        {
            Peers = [LabNode.Peer(2)],
            RemoteNics = [Intents.Remote("db", 2, 2)],
        };
        OverlayIntent onB = LabNode.Overlay(Intents.Netns("db", 2, $"/run/netns/{db}")) with
        {
            Peers = [LabNode.Peer(1)],
            RemoteNics = [Intents.Remote("web", 1, 1), Intents.Remote("vm", 5, 1)],
        };
        await a.ConvergeAsync(onA);
        await b.ConvergeAsync(onB);

        Assert.All(a.Loop.Status.Networks.Values, n => Assert.Null(n.Failure));
        KernelLab.In(web, $"ping -c 3 -i 0.05 -W 30 {Intents.Guest(2)}");
        KernelLab.In(db, $"ping -c 1 -W 30 -s 1422 -M do {Intents.Guest(1)}");
        KernelLab.In(web, "ping -c 1 -W 30 10.88.0.1");
        Assert.Equal(1, CountReplies(KernelLab.TryRun("ip", $"netns exec {web} arping -c 1 -w 1 -I eth0 10.88.0.1").Stdout));

        Assert.Equal(
            ["00:00:00:00:00:00 dst 192.0.2.12 self permanent", "52:54:00:00:00:02 dst 192.0.2.12 self static", "52:54:00:00:00:02 master kbr-prod static"],
            Fdb(a, "vxlan14458"));
        Assert.Equal(["52:54:00:00:00:05 sticky master kbr-prod static"], Fdb(a, "tap-00000005"));
        string devices = KernelLab.Ip(a.Namespace, "-d link show vxlan14458");
        Assert.Contains("id 14458 ", devices, StringComparison.Ordinal);
        Assert.Contains("dstport 4789 nolearning", devices, StringComparison.Ordinal);
        Assert.Contains("mtu 1450", devices, StringComparison.Ordinal);
        Assert.Contains("neigh_suppress on", devices, StringComparison.Ordinal);
        Assert.Contains("02:6b:00:00:38:7a", KernelLab.Ip(a.Namespace, "link show kbr-prod"), StringComparison.Ordinal);
        Assert.Equal("1", KernelLab.In(a.Namespace, "sysctl -n net.ipv4.ip_forward").Trim());

        string good = State(a);
        await DamageAsync(a, good, "fdb", n => KernelLab.Run("bridge", $"-n {n} fdb del 52:54:00:00:00:02 dev vxlan14458 dst 192.0.2.12 self"));
        await DamageAsync(a, good, "fdb", n => KernelLab.Run("bridge", $"-n {n} fdb del 00:00:00:00:00:00 dev vxlan14458 dst 192.0.2.12 self"));
        await DamageAsync(a, good, "fdb", n => KernelLab.Run("bridge", $"-n {n} fdb append 00:00:00:00:00:00 dev vxlan14458 dst 192.0.2.99 self"));
        await DamageAsync(a, good, "link", n => KernelLab.Ip(n, "link set tap-00000005 nomaster"));
        await DamageAsync(a, good, "port", n => KernelLab.Run("bridge", $"-n {n} link set dev tap-00000005 learning on locked off"));
        await DamageAsync(a, good, "addr", n => KernelLab.Ip(n, "addr del 10.88.0.1/24 dev kbr-prod"));
        await DamageAsync(a, good, "route", n => KernelLab.Ip(n, "route del 10.88.0.0/24 dev kbr-prod"));
        await DamageAsync(a, good, "route", n => KernelLab.Ip(n, "route del local 10.88.0.1 dev kbr-prod table local"));
        await DamageAsync(a, good, "neigh", n => KernelLab.Ip(n, "neigh del 10.88.0.12 dev kbr-prod"));
        await DamageAsync(a, good, "neigh", n => KernelLab.Ip(n, "neigh del 10.88.0.11 dev kbr-prod"));
        await DamageAsync(a, good, "nft", n => KernelLab.In(n, "nft delete table inet kcore"));
        await DamageAsync(a, good, "nft", n => KernelLab.In(n, "nft flush chain bridge kcore leave"));
        await DamageAsync(a, good, "nft", n => KernelLab.In(n, "nft delete element inet kcore vteps4 { 192.0.2.12 }"));
        await DamageAsync(a, good, "sysctl", n => KernelLab.In(n, "sysctl -qw net.ipv4.ip_forward=0"));
        await DamageAsync(a, good, "sysctl", n => KernelLab.In(n, "sysctl -qw net.ipv4.conf.kbr-prod.rp_filter=1"));
        await DamageAsync(a, good, "link", n => KernelLab.Ip(n, "link del vxlan14458"));
        await DamageAsync(a, good, "link", n => KernelLab.Ip(n, "link del kbr-prod"));
        KernelLab.In(web, $"ping -c 3 -i 0.05 -W 30 {Intents.Guest(2)}");

        await a.ConvergeAsync();
        Assert.Equal(before, Snapshot(a));
        Assert.Equal("0", KernelLab.In(a.Namespace, "sysctl -n net.ipv4.ip_forward").Trim());
    }

    [Fact]
    public async Task A_strangers_way_to_our_subnet_stays_and_ours_comes_before_it()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "link add foreign0 type bridge");
        KernelLab.Ip(node.Namespace, "link set foreign0 up");
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("vm", 5)));

        node.Repairs.Clear();
        KernelLab.Ip(node.Namespace, "route replace 10.88.0.0/24 dev foreign0");
        await KernelLab.UntilAsync(() => !node.Repairs.IsEmpty, "the route is repaired");
        Assert.Equal(["dev kbr-prod", "dev foreign0"], KernelLab.Ip(node.Namespace, "route show 10.88.0.0/24")
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(l => string.Join(' ', l.Split(' ').SkipWhile(w => w != "dev").Take(2))));
        Assert.Equal("route kbr-prod 10.88.0.0/24 src 10.88.0.1", Assert.Single(node.Repairs).Object);
        await QuietAsync(node);

        // Kcore's route is removed with its address, like a route that the kernel creates.
        await node.ConvergeAsync();
        Assert.StartsWith("10.88.0.0/24 dev foreign0", KernelLab.Ip(node.Namespace, "route show 10.88.0.0/24"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_restart_with_everything_in_place_plans_nothing_and_keeps_every_index_023()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"), Intents.Tap("vm", 5)) with
        {
            Peers = [LabNode.Peer(2), LabNode.Peer(3)],
            RemoteNics = [Intents.Remote("db", 2, 2)],
        };
        node.Start();
        await node.ConvergeAsync(overlay);
        string state = State(node);
        await node.StopAsync();
        Assert.Equal(state, State(node));

        node.Start();
        node.Loop.Intend(new DataplaneIntent(node.Self with { DeletionsHeldBack = "no peer was met yet" }, [], []));
        await KernelLab.UntilAsync(() => node.Loop.Status.HeldBack > 0, "held back deletions");
        Assert.Equal(state, State(node));

        await node.ConvergeAsync(overlay);
        Assert.Equal(state, State(node));
        Assert.Empty(node.Repairs);
    }

    [Fact]
    public async Task A_new_tunnel_address_is_taken_in_place_017()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay());
        string index = KernelLab.Ip(node.Namespace, "-o link show vxlan14458").Split(':')[0];

        node.Loop.Intend(new DataplaneIntent(node.Self with { Vtep = Intents.Vtep(7), UnderlayMtu = 1400 }, [LabNode.Overlay()], []));
        await KernelLab.UntilAsync(
            () => KernelLab.Ip(node.Namespace, "-d link show vxlan14458").Contains("local 192.0.2.17 ", StringComparison.Ordinal), "the new address");
        Assert.Equal(index, KernelLab.Ip(node.Namespace, "-o link show vxlan14458").Split(':')[0]);
        Assert.Contains("mtu 1350", KernelLab.Ip(node.Namespace, "link show kbr-prod"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_foreign_device_with_our_name_fails_the_network_and_survives_009()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "link add kbr-prod type bridge");
        string before = Snapshot(node);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("vm", 5)));

        Assert.Equal("foreign device \"kbr-prod\" of kind bridge has this name", node.Loop.Status.Networks["prod"].Failure);
        Assert.Equal(before, Snapshot(node));

        KernelLab.Ip(node.Namespace, "link del kbr-prod");
        await KernelLab.UntilAsync(() => node.Loop.Status.Networks["prod"].IsReady, "ready once the stranger is gone");
    }

    [Fact]
    public async Task A_guest_namespace_that_comes_late_is_refused_first_and_served_then()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        string name = lab.AddNamespace("late");
        lab.DeleteNamespace(name);
        await node.ConvergeAsync(LabNode.Overlay(Intents.Netns("late", 1, $"/run/netns/{name}")));
        Assert.True(node.Loop.Status.Networks["prod"].IsReady);
        Assert.Contains("is gone", node.Loop.Status.Networks["prod"].Nics["late"].Failure, StringComparison.Ordinal);

        lab.AddNamespace("late");
        await KernelLab.UntilAsync(() => node.Loop.Status.Networks["prod"].Nics["late"].Failure is null, "the NIC to be ready");
        KernelLab.In(name, "ping -c 1 -W 30 10.88.0.1");
        Assert.Contains("default via 10.88.0.1", KernelLab.Ip(name, "route"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_nic_whose_guest_is_gone_costs_no_pass_until_the_guest_is_back()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        SteppedTime time = new();
        node.Start(time);
        string name = lab.AddNamespace("gone");
        lab.DeleteNamespace(name);
        node.Loop.Intend(new DataplaneIntent(node.Self, [LabNode.Overlay(Intents.Netns("gone", 1, $"/run/netns/{name}"))], [Intents.Vtep(1)]));
        await StepAsync(() => node.Loop.Status.Networks.TryGetValue("prod", out NetworkHealth? health) && health.Nics["gone"].IsGuestGone, "the guest is missed");
        await PassAsync(2);
        int before = node.Passes;

        await PassAsync(20);
        Assert.Equal(before, node.Passes);

        lab.AddNamespace("gone");
        await StepAsync(() => node.Loop.Status.Networks["prod"].Nics["gone"].Failure is null, "the NIC is ready");

        // The loop itself computes the plan, so it has run at least once in every second.
        async Task PassAsync(int seconds)
        {
            for (int i = 0; i < seconds; i++)
            {
                time.Advance(TimeSpan.FromSeconds(1));
                await PlanAsync();
            }
        }

        async Task StepAsync(Func<bool> condition, string what) => await KernelLab.UntilAsync(
            () =>
            {
                time.Advance(TimeSpan.FromMilliseconds(20));
                return condition();
            },
            what);

        async Task PlanAsync()
        {
            Task<PlanReport> plan = node.Loop.PlanAsync(CancellationToken.None);
            await KernelLab.UntilAsync(
                () =>
                {
                    time.Advance(TimeSpan.FromMilliseconds(1));
                    return plan.IsCompleted;
                },
                "a plan");
        }
    }

    [Fact]
    public async Task A_process_that_has_the_id_of_an_ended_guest_gets_no_interface()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string ended = lab.AddNamespace("ended");
        using Process next = Command.Start("ip", ["netns", "exec", node.Namespace, "sleep", "600"]);
        try
        {
            // The identity belongs to the ended guest, but the path now leads to a process of the host.
            string path = $"/proc/{next.Id}/ns/net";
            string? identity;
            using (Process guest = Command.Start("ip", ["netns", "exec", ended, "sleep", "600"]))
            {
                await KernelLab.UntilAsync(() => IsIn(guest, ended) && IsIn(next, node.Namespace), "both processes in their namespaces");
                identity = GuestNamespace.Identify($"/proc/{guest.Id}/ns/net");
                guest.Kill();
                await guest.WaitForExitAsync();
            }

            node.Start();
            await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("box", 1) with { Attachment = new NicAttachment.Netns(path, "net1", identity) }));

            NicHealth health = node.Loop.Status.Networks["prod"].Nics["box"];
            Assert.True(health.IsGuestGone);
            Assert.Contains($"{path} is gone", health.Failure, StringComparison.Ordinal);
            Assert.DoesNotContain("net1", KernelLab.Ip(node.Namespace, "-o link"), StringComparison.Ordinal);

            // For a NIC that an earlier version attached, no identity is stored. Only its interface could show which guest the namespace belongs to.
            await node.ConvergeAsync(LabNode.Overlay(Intents.Netns("box", 1, path, "net1")));
            Assert.True(node.Loop.Status.Networks["prod"].Nics["box"].IsGuestGone);
            Assert.DoesNotContain("net1", KernelLab.Ip(node.Namespace, "-o link"), StringComparison.Ordinal);

            await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("box", 1) with { Attachment = new NicAttachment.Netns(path, "net1", GuestNamespace.Identify(path)) }));
            Assert.Null(node.Loop.Status.Networks["prod"].Nics["box"].Failure);
            Assert.Contains("net1", KernelLab.Ip(node.Namespace, "-o link"), StringComparison.Ordinal);
        }
        finally
        {
            next.Kill();
            await next.WaitForExitAsync();
        }

        static bool IsIn(Process process, string ns)
        {
            using NetworkNamespace wanted = NetworkNamespace.Named(ns), seen = NetworkNamespace.OfProcess(process.Id);
            return wanted.Identity == seen.Identity;
        }
    }

    [Fact]
    public async Task Two_NICs_of_one_guest_leave_it_one_default_route_but_each_answers_by_its_own_gateway()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string guest = lab.AddNamespace("guest");
        LocalNicIntent first = Intents.Netns("first", 1, $"/run/netns/{guest}");
        OverlayIntent prod = LabNode.Overlay(first), lan = LabNode.Overlay(Intents.Netns("second", 2, $"/run/netns/{guest}", "eth1") with
        {
            Gateway = IPAddress.Parse("10.89.0.1"),
            Address = IPAddress.Parse("10.89.0.12"),
        }) with
        {
            Name = "lan",
            Vni = 13920,
            Bridge = "kbr-lan",
            VxlanDevice = "vxlan13920",
            Gateway = IPAddress.Parse("10.89.0.1"),
        };
        node.Start();
        await node.ConvergeAsync(prod);
        await node.ConvergeAsync(prod, lan);
        await QuietAsync(node);
        Assert.Equal("default via 10.88.0.1 dev eth0", Assert.Single(KernelLab.Ip(guest, "route").Split('\n'), l => l.StartsWith("default", StringComparison.Ordinal)).Split(" proto")[0]);
        AssertAnswersBySecond();

        // A new loop begins with a full pass, which repairs the guest.
        await node.StopAsync();
        KernelLab.Ip(guest, "rule del from 10.89.0.12");
        node.Start();
        await node.ConvergeAsync(prod, lan);
        AssertAnswersBySecond();

        await node.ConvergeAsync(lan);
        await KernelLab.UntilAsync(() => KernelLab.Ip(guest, "route").Contains("default via 10.89.0.1 dev eth1", StringComparison.Ordinal), "the way out of the other NIC");

        void AssertAnswersBySecond()
        {
            Assert.Contains("via 10.89.0.1 dev eth1", KernelLab.Ip(guest, "route get 10.77.0.1 from 10.89.0.12"), StringComparison.Ordinal);
            Assert.Contains("10.89.0.13 from 10.89.0.12 dev eth1", KernelLab.Ip(guest, "route get 10.89.0.13 from 10.89.0.12"), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_leftover_TAP_without_the_mark_is_taken_over()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "tuntap add dev tap-00000005 mode tap vnet_hdr");
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("vm", 5)));

        Assert.Null(node.Loop.Status.Networks["prod"].Nics["vm"].Failure);
        Assert.Contains("master kbr-prod", KernelLab.Ip(node.Namespace, "link show tap-00000005"), StringComparison.Ordinal);
        Assert.Contains("group 27491", KernelLab.Ip(node.Namespace, "-d link show tap-00000005"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_pass_with_nothing_to_do_writes_nothing()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}"), Intents.Tap("vm", 5)) with
        {
            Peers = [LabNode.Peer(2)],
            RemoteNics = [Intents.Remote("db", 2, 2)],
        };
        node.Start();
        await node.ConvergeAsync(overlay);
        using KernelMonitor monitor = KernelMonitor.Open(NetworkNamespace.Named(node.Namespace));
        using CancellationTokenSource enough = new(TimeSpan.FromSeconds(1));
        await node.ConvergeAsync(overlay);
        await node.ConvergeAsync(overlay);

        List<KernelChange> heard = [];
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
        {
            await foreach (KernelChange change in monitor.ReadAsync(enough.Token))
            {
                heard.Add(change);
            }
        });
        // Traffic of the guest may refresh neighbour entries. Nothing else may change.
        Assert.DoesNotContain(heard, c => c is not KernelChange.Neighbour { Info.Protocol: 0 });
    }

    [Fact]
    public async Task An_entry_that_another_program_keeps_reverting_is_repaired_once_a_second()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay() with { Peers = [LabNode.Peer(2)] });
        node.Repairs.Clear();
        long started = TimeProvider.System.GetTimestamp();
        await KernelLab.UntilAsync(
            () =>
            {
                if (node.Repairs.Count >= 5)
                {
                    return true;
                }

                KernelLab.TryRun("bridge", $"-n {node.Namespace} fdb del 00:00:00:00:00:00 dev vxlan14458 dst 192.0.2.12 self");
                return false;
            },
            "five repairs");

        // The first three repairs happen immediately. The fourth and the fifth each wait for one second, which load cannot shorten.
        Assert.InRange(TimeProvider.System.GetElapsedTime(started).TotalSeconds, 1.9, double.MaxValue);
        Assert.Equal([1, 2, 3, 4, 5], node.Repairs.Select(r => r.Count));
        Assert.True(node.Repairs.ElementAt(2).IsFight);
    }

    [Fact]
    public async Task Guests_of_two_overlays_with_the_same_addresses_do_not_see_each_other_022()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1);
        LabNode b = lab.AddNode(2);
        string web = lab.AddNamespace("web");
        string db = lab.AddNamespace("db");
        a.Start();
        b.Start();
        await a.ConvergeAsync(LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}")) with
        {
            Peers = [LabNode.Peer(2)],
        });
        await b.ConvergeAsync(LabNode.Overlay(Intents.Netns("db", 2, $"/run/netns/{db}")) with
        {
            Name = "lan",
            Vni = 13920,
            Bridge = "kbr-lan",
            VxlanDevice = "vxlan13920",
            Peers = [LabNode.Peer(1)],
        });

        Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {web} ping -c 2 -i 0.2 -W 1 {Intents.Guest(2)}").ExitCode);
    }

    private static async Task DamageAsync(LabNode node, string good, string kind, Action<string> damage)
    {
        node.Repairs.Clear();
        damage(node.Namespace);
        await KernelLab.UntilAsync(() => !node.Repairs.IsEmpty, $"a {kind} repair to be reported");
        string state = State(node);
        Assert.True(WithoutIndexes(good) == WithoutIndexes(state), $"after {kind} damage:\n{state}\nwanted:\n{good}");
        Assert.Contains(node.Repairs, r => r.Object.StartsWith(kind, StringComparison.Ordinal));
        Assert.All(node.Repairs, r => Assert.NotNull(r.SinceNotification));
        await QuietAsync(node);
    }

    /// <summary>Checks that the repair is complete: the loop has processed its own notifications and has no step left.</summary>
    private static async Task QuietAsync(LabNode node)
    {
        DataplanePlan plan = (await node.Loop.PlanAsync(CancellationToken.None)).Plan;
        Assert.True(plan.IsEmpty, PlanRenderer.Text(plan));
    }

    private static int CountReplies(string output) =>
        output.Split('\n').Count(l => l.Contains("reply from", StringComparison.OrdinalIgnoreCase));

    private static string[] Fdb(LabNode node, string device) =>
    [
        .. KernelLab.Run("bridge", $"-n {node.Namespace} fdb show dev {device}")
            .Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            // Skips the entries that the kernel creates itself: the multicast filters of devices, and the MACs of the ports.
            .Where(l => !l.StartsWith("01:00:5e", StringComparison.Ordinal) && !l.StartsWith("33:33", StringComparison.Ordinal))
            .Where(l => !l.Contains("vlan 1", StringComparison.Ordinal) && !(l.Contains("master", StringComparison.Ordinal) && l.Contains("permanent", StringComparison.Ordinal)))
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>All changes to the host that other programs can see: devices, addresses, routes, neighbours and rules.</summary>
    private static string Snapshot(LabNode node) =>
        KernelLab.Ip(node.Namespace, "-d link") + KernelLab.Ip(node.Namespace, "-4 addr") + KernelLab.Ip(node.Namespace, "route")
        + KernelLab.Ip(node.Namespace, "neigh show nud permanent") + KernelLab.In(node.Namespace, "nft list ruleset");

    private static string State(LabNode node) => string.Join('\n', (string[])
    [
        KernelLab.Ip(node.Namespace, "-o link").Replace("\\", "", StringComparison.Ordinal),
        KernelLab.Ip(node.Namespace, "-4 -o addr"),
        .. Fdb(node, "vxlan14458"),
        .. Fdb(node, "tap-00000005"),
        KernelLab.Ip(node.Namespace, "-4 route show table all").Replace(" linkdown", "", StringComparison.Ordinal),
        KernelLab.Ip(node.Namespace, "neigh show nud permanent"),
        HostDump.WithoutOwners(KernelLab.In(node.Namespace, "nft list ruleset")),
    ]);

    private static string WithoutIndexes(string state) =>
        string.Join('\n', state.Split('\n')
            .Select(l => System.Text.RegularExpressions.Regex.Replace(l, @"^\d+: ", "", System.Text.RegularExpressions.RegexOptions.NonBacktracking))
            .Select(l => System.Text.RegularExpressions.Regex.Replace(l, @"@if\d+|link-netnsid \d+|valid_lft \w+", "", System.Text.RegularExpressions.RegexOptions.NonBacktracking))
            .Order(StringComparer.Ordinal));
}
