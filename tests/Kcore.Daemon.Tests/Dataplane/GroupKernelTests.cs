using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The rules of groups, tested with the real kernel and real traffic between two hosts.</summary>
public sealed class GroupKernelTests
{
    private const int Postgres = LabGuest.Postgres, Ssh = LabGuest.Ssh, Dns = LabGuest.Dns;

    private static readonly Group _db = Group.Of(new CreateGroupRequest { Name = "db", Members = ["db"], Allow = ["web:5432"] });

    [Fact]
    public async Task Only_allowed_connections_reach_a_guest_and_its_own_ones_work_before_and_after_a_move()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1), b = lab.AddNode(2);
        string web = lab.AddNamespace("web"), db = lab.AddNamespace("db"), other = lab.AddNamespace("other");
        using LabGuest webGuest = new(web), dbGuest = new(db), otherGuest = new(other);
        a.Start();
        b.Start();
        await a.ConvergeAsync(Intent(a, 2, [Nic("web", 1, web), Nic("db", 2, db)], [Intents.Remote("other", 3, 2)]));
        await b.ConvergeAsync(Intent(b, 1, [Nic("other", 3, other)], [Intents.Remote("web", 1, 1), Intents.Remote("db", 2, 1)]));

        // A broadcast does not count as a refused connection.
        Socket broadcast = webGuest.Open(ProtocolType.Udp);
        broadcast.EnableBroadcast = true;
        broadcast.SendTo("question"u8, new IPEndPoint(IPAddress.Broadcast, 67));

        await webGuest.ReachesAsync(2, Postgres);
        await RefusedAsync(a, webGuest, ProtocolType.Tcp, Ssh);
        await RefusedAsync(a, otherGuest, ProtocolType.Tcp, Postgres);
        await RefusedAsync(a, otherGuest, ProtocolType.Udp, Dns);
        KernelLab.In(other, $"ping -c 1 -W 30 {Intents.Guest(2)}");
        using (LabGuest host = new(a.Namespace))
        {
            await host.ReachesAsync(2, Ssh);
        }

        // The guest may connect to everybody, and receives the answers, also in fragments. Others are as open as before.
        await dbGuest.ReachesAsync(3, Ssh);
        await dbGuest.AsksAsync(3, "question"u8.ToArray());
        await dbGuest.AsksAsync(3, new byte[4000]);
        await webGuest.ReachesAsync(3, Ssh);

        // What was refused is counted.
        await KernelLab.UntilAsync(() => a.Loop.Status.Groups.Refused.Length == 3, "the refusals to be reported");
        RefusedPackets refused = a.Loop.Status.Groups.Refused.Single(r => r.Port == Ssh);
        Assert.Equal(("db", Intents.Guest(1), "tcp"), (refused.Nic, refused.Source, refused.Protocol));

        // A slow machine repeats the first packet.
        AdmittedPackets admitted = Assert.Single(a.Loop.Status.Groups.Admitted);
        Assert.Equal(("db", "web:5432", true), (admitted.Group, admitted.Rule, admitted.Packets > 0));

        // An open connection survives a move of the guest. The rules are the same on the other host.
        using Socket open = await webGuest.ConnectAsync(2, Postgres);
        await a.ConvergeAsync(Intent(a, 2, [Nic("web", 1, web)], [Intents.Remote("other", 3, 2), Intents.Remote("db", 2, 2)]));
        await b.ConvergeAsync(Intent(b, 1, [Nic("other", 3, other), Nic("db", 2, db)], [Intents.Remote("web", 1, 1)]));
        await LabGuest.TalkAsync(open);
        await webGuest.ReachesAsync(2, Postgres);
        await RefusedAsync(b, otherGuest, ProtocolType.Tcp, Postgres);

        // A host without such guests has none of the sets and chains.
        Assert.DoesNotContain("filtered", KernelLab.In(a.Namespace, "nft list table bridge kcore"), StringComparison.Ordinal);

        // A guest that leaves the group keeps its open connections.
        await b.ConvergeAsync(Intent(b, 1, [Nic("other", 3, other), Nic("db", 2, db)], [Intents.Remote("web", 1, 1)], sources: []));
        await RefusedAsync(b, webGuest, ProtocolType.Tcp, Postgres);
        await LabGuest.TalkAsync(open);
    }

    [Theory]
    [InlineData("web")]
    [InlineData("[fd00:1:2:3::/64]")]
    public async Task IPv6_packets_pass_the_rules_of_both_directions_also_in_fragments(string other)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web"), db = lab.AddNamespace("db");
        using LabGuest webGuest = new(web), dbGuest = new(db);
        var prefix = IPNetwork.Parse("fd00:1:2:3::/64");
        IPAddress Address(int host) => Ipv6.AddressOf(prefix, Intents.Guest(host));
        ImmutableArray<string> rules = [$"{other}:{Ssh}", $"{other}:{Dns}/udp"];
        var groups = new GroupIntent
        {
            Filtered = [Group.Of(new CreateGroupRequest { Name = "db", Members = ["db"], Allow = rules })],
            Limited = [Group.Of(new CreateGroupRequest { Name = "clients", Members = ["web"], Outgoing = rules })],
            Sources = ["web"],
            Shared = [(GroupFilter.Sources6, $"{Address(1)} : 1"), (GroupFilter.Sources6, $"{Address(2)} : 1")],
        };
        LocalNicIntent Both(string name, int host, string ns) =>
            Nic(name, host, ns) with
            {
                Address6 = Address(host),
                Gateway6 = Ipv6.AddressOf(prefix, Intents.Prod.Gateway),
                Filter = groups.FilterOf(new(name), []),
            };
        DataplaneIntent Six() => new(node.Self, [LabNode.Overlay(Both("web", 1, web), Both("db", 2, db)) with { Prefix6 = prefix }], []) { Groups = groups };
        node.Start();
        await node.ConvergeAsync(Six());

        (await webGuest.ConnectAsync(Address(2), Ssh)).Dispose();
        await webGuest.AsksAsync(Address(2), "question"u8.ToArray());
        await webGuest.AsksAsync(Address(2), new byte[4000]);

        // The protocol counts, too.
        webGuest.Open(ProtocolType.Udp, AddressFamily.InterNetworkV6).SendTo(new byte[4000], new IPEndPoint(Address(2), Ssh));
        await KernelLab.UntilAsync(
            () => KernelLab.In(node.Namespace, "nft list set bridge kcore stopped6").Contains($"udp . {Ssh} ", StringComparison.Ordinal),
            "the packet to be refused");

        // Without outgoing rules, the receiver refuses it.
        groups = groups with { Limited = [] };
        await node.ConvergeAsync(Six());
        webGuest.Open(ProtocolType.Udp, AddressFamily.InterNetworkV6).SendTo(new byte[4000], new IPEndPoint(Address(2), Ssh));
        await KernelLab.UntilAsync(
            () => KernelLab.In(node.Namespace, "nft list set bridge kcore refused6").Contains($"udp . {Ssh} ", StringComparison.Ordinal),
            "the packet to be refused");
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_NIC_that_is_attached_again_and_again_is_never_reachable_on_a_closed_port()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string db = lab.AddNamespace("db"), other = lab.AddNamespace("other");
        node.Start();
        await node.ConvergeAsync(Intent(node, null, [Nic("other", 3, other), Nic("db", 2, db)], []));
        KernelLab.Ip(other, $"neigh replace {Intents.Guest(2)} lladdr {DerivedNames.MacText(Intents.Mac(2))} dev eth0 nud permanent");
        using Socket receiver = NetworkNamespace.Named(db).Run(() => new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp));
        receiver.Bind(new IPEndPoint(IPAddress.Any, Dns));
        using Socket sender = NetworkNamespace.Named(other).Run(() => new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp));
        using CancellationTokenSource enough = new();
        long sent = 0;
        var flood = Task.Run(() =>
        {
            var target = new IPEndPoint(Intents.Guest(2), Dns);
            while (!enough.IsCancellationRequested)
            {
                sender.SendTo("knock"u8, target);
                if (Interlocked.Increment(ref sent) % 20 == 0)
                {
                    // Leave the processor to the node.
                    Thread.Sleep(1);
                }
            }
        });

        for (int round = 0; round < 20; round++)
        {
            await node.ConvergeAsync(Intent(node, null, [Nic("other", 3, other)], []));
            long before = Interlocked.Read(ref sent);
            await node.ConvergeAsync(Intent(node, null, [Nic("other", 3, other), Nic("db", 2, db)], []));
            await KernelLab.UntilAsync(() => Interlocked.Read(ref sent) > before + 10, "packets to be sent");
        }

        await enough.CancelAsync();
        await flood;
        Assert.Equal(0, receiver.Available);
    }

    [Fact]
    public async Task A_guest_whose_rules_cannot_be_written_gets_no_port()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string db = lab.AddNamespace("db");
        node.Start();
        await node.ConvergeAsync(Intent(node, null, [], []));

        // The kernel refuses an element that is not an address, and with it the whole transaction.
        DataplaneIntent broken = Intent(node, null, [Nic("db", 2, db)], []);
        broken = broken with { Groups = broken.Groups with { Shared = [.. broken.Groups.Shared, (GroupFilter.Sources4, "nonsense! : 7")] } };
        node.Loop.Intend(broken);
        await KernelLab.UntilAsync(() =>
            node.Loop.Status.Networks["prod"].Failure?.Contains("nft", StringComparison.Ordinal) == true, "the failure to be reported");
        Assert.DoesNotContain("kv-db", KernelLab.Ip(node.Namespace, "link"), StringComparison.Ordinal);
        Assert.Contains("gateway_macs", KernelLab.In(node.Namespace, "nft list table bridge kcore"), StringComparison.Ordinal);

        await node.ConvergeAsync(Intent(node, null, [Nic("db", 2, db)], []));
        Assert.Contains("kv-db", KernelLab.Ip(node.Namespace, "link"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Every_form_of_a_rule_is_listed_and_counted_as_it_was_written()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string db = lab.AddNamespace("db");
        node.Start();
        var all = Group.Of(_db.Spec with
        {
            Allow =
            [
                "web", "web/udp", "any:53/udp", "any:80,8000-8100", "0.0.0.0/0:443", "10.0.0.0/8:20-30", "10.1.0.0/16:25-40", "10.1.2.0/24", "192.0.2.7:22", "[2001:db8::/32]:22",
                "[2001:db8::7]",
            ],
        });
        DataplaneIntent intent = Intent(node, null, [Nic("db", 2, db)], [], group: all);
        await node.ConvergeAsync(intent);

        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RulesetReader reader = new(home, new NftProcess(home, TimeProvider.System));
        NftTables seen = (await reader.ReadAsync(default))!;
        Assert.Equal(DesiredStateBuilder.From(intent).State.Nft, seen);
        foreach (string set in (string[])[GroupFilter.Admitted, GroupFilter.Admitted4, GroupFilter.Admitted6])
        {
            Assert.Equal(seen.Elements[set].AsEnumerable(), seen.Counts.Keys.Where(k => k.Set == set).Select(k => k.Element).Order(StringComparer.Ordinal));
        }
    }

    private static LocalNicIntent Nic(string name, int host, string ns) => Intents.Netns(name, host, $"/run/netns/{ns}") with { Device = $"kv-{name}" };

    /// <param name="peer">The other node. Null if there is none.</param>
    /// <param name="sources">The addresses of the group web.</param>
    private static DataplaneIntent Intent(
        LabNode node, int? peer, ImmutableArray<LocalNicIntent> nics, RemoteNicTable remote,
        IPAddress[]? sources = null, Group? group = null)
    {
        GroupIntent groups = !nics.Any(n => n.Name == "db") ? GroupIntent.None : new GroupIntent
        {
            Filtered = [group ?? _db],
            Sources = ["web"],
            Shared = [.. (sources ?? [Intents.Guest(1)]).Select(s => (GroupFilter.Sources4, $"{s} : 1")), (GroupFilter.Hosts, "10.88.0.1")],
        };
        OverlayIntent overlay = LabNode.Overlay([.. nics.Select(n => n with { Filter = groups.FilterOf(n.Grouped, []) })]) with
        {
            Peers = peer is { } other ? [LabNode.Peer(other)] : [],
            RemoteNics = remote,
        };
        return new DataplaneIntent(node.Self, [overlay], [Intents.Vtep(1), Intents.Vtep(2)]) { Groups = groups };
    }

    /// <summary>Tries to reach db and waits until its host has counted the refusal.</summary>
    private static async Task RefusedAsync(LabNode host, LabGuest from, ProtocolType protocol, int port)
    {
        using Socket socket = from.Open(protocol);
        socket.Bind(new IPEndPoint(IPAddress.Any, 0));
        Task attempt = protocol == ProtocolType.Tcp ? socket.ConnectAsync(Intents.Guest(2), port) : Task.CompletedTask;
        string element = $"\"kv-db\" . {from.Address} . {protocol.ToString().ToLowerInvariant()} . {port} ";
        await KernelLab.UntilAsync(
            () =>
            {
                if (protocol == ProtocolType.Udp)
                {
                    socket.SendTo("question"u8, new IPEndPoint(Intents.Guest(2), port));
                }

                return KernelLab.In(host.Namespace, "nft list set bridge kcore refused4").Contains(element, StringComparison.Ordinal);
            },
            $"{element} to be refused");
        Assert.False(attempt.IsCompletedSuccessfully && protocol == ProtocolType.Tcp);
        Assert.False(socket.Poll(TimeSpan.Zero, SelectMode.SelectRead) && protocol == ProtocolType.Udp);
        socket.Dispose();
        await attempt.ContinueWith(_ => { }, TaskScheduler.Default);
    }
}
