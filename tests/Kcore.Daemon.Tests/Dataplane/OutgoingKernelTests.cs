using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The outgoing rules of groups, tested with the real kernel and real traffic between two hosts.</summary>
public sealed class OutgoingKernelTests
{
    [Trait("Category", "long")]
    [Fact]
    public async Task A_member_reaches_only_what_its_group_allows_and_answers_everybody()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1), b = lab.AddNode(2);
        string web = lab.AddNamespace("web"), db = lab.AddNamespace("db"), other = lab.AddNamespace("other");
        using LabGuest webGuest = new(web), dbGuest = new(db), otherGuest = new(other), host = new(a.Namespace);
        a.Start();
        b.Start();
        await a.ConvergeAsync(Intent(a, 2, [Nic("web", 1, web), Nic("other", 3, other)], [Intents.Remote("db", 2, 2)]));
        await b.ConvergeAsync(Intent(b, 1, [Nic("db", 2, db)], [Intents.Remote("web", 1, 1), Intents.Remote("other", 3, 1)]));

        // The members reach the databases at one port, a range of addresses by UDP, and the name server at their gateway.
        await webGuest.ReachesAsync(2, LabGuest.Postgres);
        await webGuest.AsksAsync(3, "question"u8.ToArray());
        await webGuest.AsksAsync(IPAddress.Parse("10.88.0.1"), "question"u8.ToArray());
        KernelLab.In(web, $"ping -c 1 -W 30 {Intents.Guest(2)}");
        await StoppedAsync(a, webGuest, 2, LabGuest.Ssh);
        await StoppedAsync(a, webGuest, 3, LabGuest.Postgres);

        // Others reach the member, and get answers by UDP as well. They have no rules of their own.
        await otherGuest.ReachesAsync(1, LabGuest.Ssh);
        await dbGuest.ReachesAsync(1, LabGuest.Ssh);
        await dbGuest.AsksAsync(1, "question"u8.ToArray());
        await otherGuest.ReachesAsync(2, LabGuest.Ssh);

        await KernelLab.UntilAsync(() => a.Loop.Status.Groups.Refused.Length == 2, "the refusals to be reported");
        RefusedPackets refused = a.Loop.Status.Groups.Refused.Single(r => r.Port == LabGuest.Ssh);
        Assert.Equal(("web", Intents.Guest(2), "tcp", true), (refused.Nic, refused.Source, refused.Protocol, refused.IsOutgoing));
        Assert.True(a.Loop.Status.Groups.Admitted.Single(r => r.Rule == "db:5432").Packets > 0);

        // A host without such guests has none of the sets and chains.
        Assert.DoesNotContain("limited", KernelLab.In(b.Namespace, "nft list table bridge kcore"), StringComparison.Ordinal);
    }

    private static LocalNicIntent Nic(string name, int host, string ns) => Intents.Netns(name, host, $"/run/netns/{ns}") with { Device = $"kv-{name}" };

    private static DataplaneIntent Intent(LabNode node, int peer, ImmutableArray<LocalNicIntent> nics, RemoteNicTable remote)
    {
        GroupIntent groups = !nics.Any(n => n.Name == "web") ? GroupIntent.None : new GroupIntent
        {
            Limited = [Group.Of(new CreateGroupRequest { Name = "web", Members = ["web"], Outgoing = ["db:5432", $"{Intents.Guest(3)}:53/udp"] })],
            Sources = ["db"],
            Shared = [(GroupFilter.Sources4, $"{Intents.Guest(2)} : 1")],
        };
        OverlayIntent overlay = LabNode.Overlay([.. nics.Select(n => n with { Filter = groups.FilterOf(n.Grouped, [], n.Gateway) })]) with
        {
            Peers = [LabNode.Peer(peer)],
            RemoteNics = remote,
        };
        return new DataplaneIntent(node.Self, [overlay], [Intents.Vtep(1), Intents.Vtep(2)]) { Groups = groups };
    }

    /// <summary>Tries to connect until the host of the sender has counted the refusal.</summary>
    private static async Task StoppedAsync(LabNode host, LabGuest from, int to, int port)
    {
        Socket socket = from.Open(ProtocolType.Tcp);
        Task attempt = socket.ConnectAsync(Intents.Guest(to), port);
        string element = $"\"kv-web\" . {Intents.Guest(to)} . tcp . {port} ";
        await KernelLab.UntilAsync(() =>
            KernelLab.In(host.Namespace, "nft list set bridge kcore stopped4").Contains(element, StringComparison.Ordinal), $"{element} to be refused");
        Assert.False(attempt.IsCompletedSuccessfully);
        socket.Dispose();
        await attempt.ContinueWith(_ => { }, TaskScheduler.Default);
    }
}
