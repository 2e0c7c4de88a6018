using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class GuestNamesTests
{
    private static readonly LocalNicIntent Web = Intents.Tap("Web", 1);
    private static readonly IPAddress Remote = IPAddress.Parse("10.88.0.9");

    [Fact]
    public void Every_guest_has_a_full_and_a_short_name()
    {
        OverlayIntent prod = Intents.Prod with { LocalNics = [Web], RemoteNics = [new RemoteNicIntent("db", Web.Mac, Remote, IPAddress.Loopback, "h2")] };
        DataplaneIntent intent = Intents.With(prod) with { Locals = [Intents.Lan with { LocalNics = [Web] }, Intents.Office with { LocalNics = [Web] }] };

        Assert.Equal(
            $"""
            {Web.Address} Web.lan.kcore.internal Web
            {Web.Address} Web.prod.kcore.internal Web
            {Remote} db.prod.kcore.internal db
            """.Split('\n').Order(StringComparer.Ordinal),
            Lines(intent));
    }

    [Fact]
    public void The_name_of_a_guest_leads_to_its_IPv6_address_only_if_the_guest_uses_it()
    {
        var quiet = new RemoteNicIntent("quiet", Web.Mac, Web.Address!, IPAddress.Loopback, "h2") { Address6 = IPAddress.Parse("fd00::4"), NeverUsedIpv6 = true };
        OverlayIntent prod = Intents.Prod with
        {
            LocalNics = [Web with { Address6 = IPAddress.Parse("fd00::1"), UsesIpv6 = true }, Web with { Name = "old", Address6 = IPAddress.Parse("fd00::2") }],
            RemoteNics = [new RemoteNicIntent("db", Web.Mac, Remote, IPAddress.Loopback, "h2") { Address6 = IPAddress.Parse("fd00::3") }, quiet],
        };

        Assert.Equal(
            ["fd00::1 Web.prod.kcore.internal Web", "fd00::3 db.prod.kcore.internal db"],
            Lines(Intents.With(prod)).Where(l => l.StartsWith("fd00:", StringComparison.Ordinal)));
    }

    [Fact]
    public void The_name_of_a_large_group_has_other_members_on_each_node()
    {
        DataplaneIntent intent = Intents.With() with
        {
            Groups = new GroupIntent { Names = [("db", Remote), .. Enumerable.Range(0, 5000).Select(i => ("web", new IPAddress([10, 9, (byte)(i >> 8), (byte)i])))] },
        };

        string[] here = Lines(intent), there = Lines(intent with { Self = intent.Self with { Uid = new NodeId(Intents.NodeB) } });

        Assert.Contains($"{Remote} db.group.kcore.internal", here.Intersect(there));
        Assert.Equal(1 + GuestNames.GroupAddressesMax, here.Distinct().Count());
        Assert.NotEmpty(here.Except(there));

        GroupIntent larger = intent.Groups with { Names = intent.Groups.Names.Insert(9, ("web", Remote)) };
        Assert.InRange(here.Except(Lines(intent with { Groups = larger })).Count(), 0, 1);
    }

    [Fact]
    public void Guests_share_an_alias_unless_another_guest_has_this_name()
    {
        OverlayIntent prod = Intents.Prod with
        {
            LocalNics = [Web with { Aliases = "db app bad\u0007" }],
            RemoteNics = [new RemoteNicIntent("DB", Web.Mac, Remote, IPAddress.Loopback, "h2") { Aliases = "app" }],
        };
        Assert.Equal(
            $"""
            {Web.Address} Web.prod.kcore.internal Web
            {Remote} DB.prod.kcore.internal DB
            {Web.Address} app.prod.kcore.internal app
            {Remote} app.prod.kcore.internal app
            """.Split('\n').Order(StringComparer.Ordinal),
            Lines(Intents.With(prod)));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Names_that_are_updated_for_changed_guests_equal_new_ones(int seed)
    {
        // Few names and addresses, so that guests, aliases and groups often collide.
        Random random = new(seed);
        string[] words = ["app", "App", "db", "DB", "web", "mail", "a", "b", "c", "d"];
        OverlayIntent[] overlays = [Intents.Prod, Intents.Prod with { Name = "other" }];
        GroupIntent groups = GroupIntent.None;
        GuestNames names = new();
        Dictionary<string, string?> written = [];
        for (int step = 0; step < 1000; step++)
        {
            int index = random.Next(overlays.Length);
            overlays[index] = Changed(overlays[index]);
            if (random.Next(5) == 0)
            {
                groups = new GroupIntent { Names = [.. Enumerable.Range(0, random.Next(6)).Select(_ => (Word(), Address()))] };
            }

            DataplaneIntent intent = Intents.With(random.Next(20) == 0 ? overlays[..1] : overlays) with
            {
                Groups = groups,
                Locals = random.Next(20) == 0 ? [] : [Intents.Lan with { LocalNics = overlays[0].LocalNics }],
            };
            names.Update(intent with { Self = intent.Self with { VxlanDisabled = random.Next(30) == 0 } });
            names.Update(intent);
            foreach (string file in names.Table.Changed)
            {
                written[file] = names.Table.TextOf(file);
            }

            names.Table.Changed.Clear();
            HostsTable fresh = TableOf(intent);
            Assert.Equal(fresh.Files.ToDictionary(f => f, fresh.TextOf), written.Where(f => f.Value is not null).ToDictionary());
        }

        string Word() => words[random.Next(words.Length)];
        string? Aliases() => random.Next(2) == 0 ? null : $"{Word()} {Word()}";
        IPAddress Address() => Intents.Guest(random.Next(1, 9));
        IPAddress Address6() => IPAddress.Parse($"fd00::{random.Next(1, 9)}");

        RemoteNicIntent NewRemote() => new(Word(), Web.Mac, Address(), IPAddress.Loopback, $"h{random.Next(2)}")
        {
            Aliases = Aliases(),
            Address6 = Address6(),
            NeverUsedIpv6 = random.Next(2) == 0,
        };

        LocalNicIntent NewLocal() =>
            Web with { Name = Word(), Address = Address(), Aliases = Aliases(), Address6 = Address6(), UsesIpv6 = random.Next(2) == 0 };

        OverlayIntent Changed(OverlayIntent overlay)
        {
            RemoteNicTable remote = overlay.RemoteNics;
            return random.Next(7) switch
            {
                < 2 when remote.Count > 0 => overlay with { RemoteNics = remote.Without(remote.ElementAt(random.Next(remote.Count))) },
                < 4 => overlay with { RemoteNics = remote.With(NewRemote()) },
                < 6 when !overlay.LocalNics.IsEmpty => overlay with { LocalNics = overlay.LocalNics.RemoveAt(0) },
                _ => overlay with { LocalNics = overlay.LocalNics.Add(NewLocal()) },
            };
        }
    }

    [Fact]
    public void The_name_of_a_guest_precedes_its_aliases_and_groups_because_reverse_lookups_get_the_first()
    {
        OverlayIntent prod = Intents.Prod with { LocalNics = [Web with { Name = "z", Aliases = "b" }], RemoteNics = [] };
        HostsTable table = TableOf(Intents.With(prod) with { Groups = new GroupIntent { Names = [("a", Web.Address!)] } });

        Assert.Equal(
            $"{Web.Address} z.prod.kcore.internal z\n{Web.Address} b.prod.kcore.internal b\n{Web.Address} a.group.kcore.internal\n",
            table.TextOf(Assert.Single(table.Files)));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(5000)]
    public void A_foreign_NIC_changes_one_small_file_and_allocates_little(int size)
    {
        RemoteNicIntent Nic(int i) => new($"vm{i}", Web.Mac, new IPAddress([10, 9, (byte)(i >> 8), (byte)i]), IPAddress.Loopback, "h2");
        OverlayIntent prod = Intents.Prod with { RemoteNics = [.. Enumerable.Range(0, size).Select(Nic)] };
        DataplaneIntent before = Intents.With(prod), after = Intents.With(prod with { RemoteNics = prod.RemoteNics.With(Nic(size)) });
        GuestNames names = new();
        names.Update(before);
        names.Table.Changed.Clear();

        long start = GC.GetAllocatedBytesForCurrentThread();
        names.Update(after);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - start, 0, 32_000);
        Assert.Single(names.Table.Changed);
        Assert.All(names.Table.Files, file => Assert.InRange(names.Table.TextOf(file)!.Count(c => c == '\n'), 1, 20));
    }

    [Fact]
    public void A_namespace_gets_a_file_only_if_it_has_none()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-netns");
        LocalNicIntent Inside(string ns) => Web with { Attachment = new NicAttachment.Netns($"/run/netns/{ns}", "eth0") };
        Directory.CreateDirectory(Path.Combine(directory.FullName, "own"));
        string own = Path.Combine(directory.FullName, "own", "resolv.conf"), made = Path.Combine(directory.FullName, "web", "resolv.conf");
        File.WriteAllText(own, "nameserver 192.0.2.1\n");
        var resolvers = new NamespaceResolvers(directory.FullName);
        DataplaneIntent intent = Intents.With(Intents.Prod with { LocalNics = [Inside("web"), Inside("own"), Web] });

        resolvers.Keep(intent, [], look: true);
        Assert.EndsWith($"\nsearch prod.kcore.internal\nnameserver {Web.Gateway}\n", File.ReadAllText(made), StringComparison.Ordinal);
        Assert.Equal("nameserver 192.0.2.1\n", File.ReadAllText(own));

        resolvers.Keep(intent, ["home.arpa"], look: false);
        Assert.Contains("\nsearch prod.kcore.internal home.arpa\n", File.ReadAllText(made), StringComparison.Ordinal);

        DataplaneIntent none = Intents.With(Intents.Prod with { LocalNics = [] });
        resolvers.Keep(none with { Self = none.Self with { DeletionsHeldBack = "starting" } }, [], look: true);
        Assert.True(File.Exists(made));
        resolvers.Keep(none, [], look: true);
        Assert.False(Directory.Exists(Path.GetDirectoryName(made)));
        Assert.True(File.Exists(own));
        directory.Delete(recursive: true);
    }

    private static HostsTable TableOf(DataplaneIntent intent)
    {
        GuestNames names = new();
        names.Update(intent);
        return names.Table;
    }

    private static string[] Lines(DataplaneIntent intent)
    {
        HostsTable table = TableOf(intent);
        string text = string.Concat(table.Files.Select(table.TextOf));
        return [.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Order(StringComparer.Ordinal)];
    }
}
