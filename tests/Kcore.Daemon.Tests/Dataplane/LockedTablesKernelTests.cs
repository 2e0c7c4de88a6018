using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Nftables;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The tables of Kcore while other programs flush the ruleset and daemons come and go, tested with the real kernel.</summary>
public sealed class LockedTablesKernelTests
{
    private const string OldKernel = "a kernel before 6.9 cannot lock tables";

    [Fact]
    public async Task A_flush_opens_no_group_and_ends_no_connection_also_after_a_restart()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        IPAddress outside = IPAddress.Parse("192.0.2.100");
        KernelLab.Ip(lab.Underlay, $"addr add {outside}/24 dev br0");
        string inside = lab.AddNamespace("db");
        using LabGuest guest = new(inside), server = new(lab.Underlay);
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("db", 1, $"/run/netns/{inside}") with { Device = "kv-db", Filter = new NicFilter([]) });
        node.Start();
        await node.ConvergeAsync(overlay);
        Assert.SkipWhen(node.Loop.Locking == Locking.OldKernel, OldKernel);
        using Socket download = await guest.ConnectAsync(outside, LabGuest.Ssh);
        string rules = Rules(node);
        Assert.Contains("kv-db", KernelLab.In(node.Namespace, "nft list set bridge kcore filtered"), StringComparison.Ordinal);

        for (int start = 0; start < 2; start++)
        {
            // The handles show that these are the same tables, and not restored ones.
            KernelLab.In(node.Namespace, "nft flush ruleset");
            Assert.NotEqual(0, KernelLab.TryRun("ip", $"netns exec {node.Namespace} nft flush chain bridge kcore guests").ExitCode);
            Assert.Equal(rules, Rules(node));
            await LabGuest.TalkAsync(download);

            await node.StopAsync();
            Assert.Equal(rules, Rules(node));
            node.Start();
            await node.ConvergeAsync(overlay);
        }

        Assert.Empty(node.Repairs);
        await node.ConvergeAsync();
        Assert.Empty(KernelLab.In(node.Namespace, "nft list tables"));
    }

    [Fact]
    public async Task Tables_without_flags_are_locked_and_unlocked_in_one_transaction()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using NftablesSocket kernel = home.Run(NftablesSocket.Open);
        node.Start(locksTables: false);
        await node.ConvergeAsync(LabNode.Overlay());
        foreach (bool locks in (bool[])[true, false])
        {
            await node.StopAsync();
            uint before = kernel.ReadGeneration();
            node.Start(locksTables: locks);
            await node.ConvergeAsync(LabNode.Overlay());
            Assert.SkipWhen(node.Loop.Locking == Locking.OldKernel, OldKernel);

            // Locked tables are adopted first.
            Assert.Equal(before + (locks ? 1 : 2), kernel.ReadGeneration());
            Assert.Equal(
                locks,
                KernelLab.TryRun("ip", $"netns exec {node.Namespace} nft add element inet kcore bridges {{ kbr-prod }}").ExitCode != 0);
        }
    }

    [Fact]
    public async Task The_unlock_command_leaves_equal_tables_that_an_older_version_can_replace()
    {
        await using KernelLab lab = new();
        HomeNamespace home = new(NetworkNamespace.Named(lab.Underlay));
        NftProcess nft = new(home, TimeProvider.System);
        NftTables tables = Everything(1);
        using (LockedTables locked = new(home, nft, isWanted: true))
        {
            await locked.ReplaceAsync(tables, null, CancellationToken.None);
            Assert.SkipWhen(locked.Locking == Locking.OldKernel, OldKernel);
        }

        Assert.Equal(0, await TableUnlock.RunAsync(home, TextWriter.Null));
        Assert.Equal(tables, await nft.ReadAsync(CancellationToken.None));
        await nft.ReplaceAsync(null, null, CancellationToken.None);
    }

    [Fact]
    public async Task A_trace_of_unknown_format_switches_locking_off_at_once_although_the_probe_passes()
    {
        await using KernelLab lab = new();
        HomeNamespace home = new(NetworkNamespace.Named(lab.Underlay));
        string wrapper = Executable.Write(Path.Combine(Path.GetTempPath(), $"nft-{lab.Underlay}"), """
            #!/bin/sh
            [ "$1" = --check ] || exec nft "$@"
            nft "$@" | sed 200,206d
            """);
        using (LockedTables earlier = new(home, new NftProcess(home, TimeProvider.System), isWanted: true))
        {
            await earlier.ReplaceAsync(Everything(1), null, CancellationToken.None);
        }

        try
        {
            using LockedTables tables = new(home, new NftProcess(home, TimeProvider.System, wrapper), isWanted: true);
            await tables.ReadAsync(CancellationToken.None);
            Assert.SkipWhen(tables.Locking == Locking.OldKernel, OldKernel);
            Assert.Equal(Locking.On, tables.Locking);

            await tables.ReplaceAsync(Everything(2), null, CancellationToken.None);

            Assert.Equal((Locking.UnknownNft, Everything(2)), (tables.Locking, await tables.ReadAsync(CancellationToken.None)));
        }
        finally
        {
            File.Delete(wrapper);
        }
    }

    [Fact]
    public async Task Every_set_has_the_elements_that_nft_would_have_written()
    {
        await using KernelLab lab = new();
        HomeNamespace home = new(NetworkNamespace.Named(lab.Underlay));
        using LockedTables locked = new(home, new NftProcess(home, TimeProvider.System), isWanted: true);
        NftTables first = Everything(1), second = Everything(2);

        // nft 1.0.6 cannot delete ranges that contain a mark. The daemon then replaces the tables.
        string[] marked = [.. NftSkeleton.Sets.Where(s => s.Interval && s.Type.Contains("mark", StringComparison.Ordinal)).Select(s => s.Key)];
        second = second with { Elements = second.Elements.SetItems(first.Elements.Where(s => marked.Contains(s.Key))) };

        await locked.ReplaceAsync(first, null, CancellationToken.None);
        Assert.SkipWhen(locked.Locking == Locking.OldKernel, OldKernel);
        Assert.Equal(Lines(first), Lines(await locked.ReadAsync(CancellationToken.None)));
        await locked.ChangeAsync(first.Except(second), second.Except(first), CancellationToken.None);
        Assert.Equal(Lines(second), Lines(await locked.ReadAsync(CancellationToken.None)));

        // A refused transaction changes nothing, and the socket stays usable.
        await Assert.ThrowsAsync<DataplaneException>(() => locked.ChangeAsync(first.Except(second), [], CancellationToken.None));

        // Each range is two elements, and the trace omits the header of the element 16,384.
        NftTables large = second.With(
            [], Enumerable.Range(0, 8300).Select(i => (NftSkeleton.Routed, $"11.{i >> 8}.{i & 255}.1-11.{i >> 8}.{i & 255}.9")));
        await locked.ReplaceAsync(large, null, CancellationToken.None);
        Assert.Equal(Lines(large), Lines(await locked.ReadAsync(CancellationToken.None)));
    }

    [Fact]
    public async Task Subnets_come_and_go_without_nft_also_beside_those_that_nft_has_written()
    {
        await using KernelLab lab = new();
        HomeNamespace home = new(NetworkNamespace.Named(lab.Underlay));
        using LockedTables locked = new(home, new NftProcess(home, TimeProvider.System), isWanted: true);
        NftTables start = Everything(1).With([], [(NftSkeleton.Nat4, "240.0.0.0/4"), (NftSkeleton.Nat6, "::/8")]), before = start;
        await locked.ReplaceAsync(start, null, CancellationToken.None);
        Assert.SkipWhen(locked.Locking == Locking.OldKernel, OldKernel);

        // Neighbours touch each other, and a subnet replaces another one that begins at the same address.
        Random random = new(1);
        foreach (int count in (int[])[8, 8, 8, 8, 600, 8, 0])
        {
            (string Set, string Element)[] elements =
            [
                .. from i in Enumerable.Range(252, count)
                   let bits = random.Next(3)
                   where bits < 2
                   let v4 = $"11.{i >> 8}.{i & 255}.0/{24 + bits}"
                   let v6 = $"fd01:0:0:{i:x}::/{64 + bits}"
                   from element in ((string, string)[])
                   [
                       (NftSkeleton.Nat4, v4), (NftSkeleton.Routed, v4), (NftSkeleton.Nat6, v6), (NftSkeleton.Vnis, $"{i * 1000}"),
                       ("inet inside4", $"{v4} . {v4}"), ("inet inside6", $"{v6} . {v6}"),
                   ]
                   select element,
            ];
            Assert.All(elements, e => Assert.NotNull(ElementBytes.Of(e.Set, e.Element)));
            NftTables after = start.With([], elements);
            await locked.ChangeAsync(before.Except(after), after.Except(before), CancellationToken.None);
            Assert.Equal(Lines(after), Lines(await locked.ReadAsync(CancellationToken.None)));
            before = after;
        }
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(true, 2)]
    [InlineData(false, 3)]
    public async Task Tables_that_grow_in_place_have_the_same_instructions_as_new_ones(bool locks, int seed)
    {
        await using KernelLab lab = new();
        HomeNamespace home = new(NetworkNamespace.Named(lab.Underlay));
        using LockedTables nft = new(home, new NftProcess(home, TimeProvider.System), locks);
        KeyValuePair<string, ImmutableSortedSet<string>>[] sets = [.. Everything(1).Elements.SetItem(SegmentLimit.Sizes, ["1410 . 1350"])];
        new Random(seed).Shuffle(sets);
        NftTables[] steps =
        [
            .. Enumerable.Range(0, sets.Length + 1)
                .Select(count => NftSkeleton.With(sets.Take(count).ToDictionary(StringComparer.Ordinal)))
                .DistinctBy(tables => tables.Skeleton.Length),
        ];
        await nft.ReplaceAsync(steps[0], null, CancellationToken.None);
        foreach ((NftTables before, NftTables after) in steps.Zip(steps.Skip(1)))
        {
            string[] handles = Handles();
            await nft.ReplaceAsync(after, before, CancellationToken.None);
            Assert.Equal(handles, Handles());
            Assert.Equal(Lines(after), Lines(await nft.ReadAsync(CancellationToken.None)));

            string[] grown = Instructions();
            await nft.ReplaceAsync(after, null, CancellationToken.None);
            Assert.NotEmpty(grown);
            Assert.Equal(Instructions(), grown);
        }

        string[] Handles() => [.. Listing("--handle").Where(line => line.StartsWith("table", StringComparison.Ordinal))];

        // The order of the chains and the numbers of anonymous sets depend on the history.
        string[] Instructions() =>
        [
            .. Listing("--debug=netlink").Where(line => line.StartsWith("  [", StringComparison.Ordinal))
                .Select(line => line.Split("__set")[0]).Order(StringComparer.Ordinal),
        ];

        string[] Listing(string option) => KernelLab.In(lab.Underlay, $"nft {option} list ruleset").Split('\n');
    }

    private static string[] Lines(NftTables? tables) =>
        [.. tables!.Skeleton, .. tables.Elements.SelectMany(s => s.Value, (s, e) => $"{s.Key}: {e}").Order(StringComparer.Ordinal)];

    private static string Rules(LabNode node) => string.Join(
        '\n',
        KernelLab.In(node.Namespace, "nft --handle --stateless list ruleset").Split('\n')
            .Select(line => line.Split(" progname")[0]).Where(line => !line.StartsWith("\tflags", StringComparison.Ordinal)));

    /// <summary>Returns tables with all chains, and with one element in each set whose type has a name.</summary>
    private static NftTables Everything(int number) => NftSkeleton.With(NftSkeleton.Sets.ToDictionary(
        set => set.Key,
        set => set.Key == NftSkeleton.SecretVnis ? [$"{number}"]
            : set.Expression is not null || set.Memory is not null || set.Key == SegmentLimit.Sizes ? []
            : ImmutableSortedSet.Create(Value(set.Type, number) + (set.Data is null ? "" : $" : {Value(set.Data, number)}")),
        StringComparer.Ordinal));

    private static string Value(string type, int number) => string.Join(" . ", type.Split(" . ").Select(part => part switch
    {
        "ifname" => $"kv-{number}",
        "ipv4_addr" => $"10.1.2.{number}",
        "ipv6_addr" => $"fd00::{number}",
        "ether_addr" => $"02:00:00:00:00:0{number}",
        "inet_proto" => number == 1 ? "tcp" : "udp",
        "nf_proto" => number == 1 ? "ipv4" : "ipv6",
        _ => $"{300 + number}",
    }));
}
