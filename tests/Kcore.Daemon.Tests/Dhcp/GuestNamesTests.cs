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
            $"{Web.Address} Web.lan.kcore.internal Web\n{Web.Address} Web.prod.kcore.internal Web\n{Remote} db.prod.kcore.internal db\n".Split('\n').Order(StringComparer.Ordinal),
            string.Concat(new GuestNames().Hosts(intent)).Split('\n').Order(StringComparer.Ordinal));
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
            string.Concat(new GuestNames().Hosts(Intents.With(prod))).Split('\n').Where(l => l.StartsWith("fd00:", StringComparison.Ordinal)));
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

        static string[] Lines(DataplaneIntent intent) => string.Concat(new GuestNames().Hosts(intent)).Split('\n', StringSplitOptions.RemoveEmptyEntries);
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

            """,
            string.Concat(new GuestNames().Hosts(Intents.With(prod))));
    }

    [Fact]
    public void Names_that_are_updated_for_changed_guests_equal_new_ones()
    {
        Random random = new(3);
        var names = new GuestNames();
        LocalNicIntent[] local = [.. Enumerable.Range(1, 250).Select(i => Intents.Tap($"vm{i}", i % 250) with { Aliases = i % 50 == 0 ? $"app vm{i + 1}" : null })];
        RemoteNicIntent[] remote = [.. local[..20].Select(n => new RemoteNicIntent(n.Name, n.Mac, n.Address!, IPAddress.Loopback, "h2") { Address6 = IPAddress.Parse("fd00::3") })];
        for (int step = 0; step < 100; step++)
        {
            int index = random.Next(local.Length);
            local[index] = local[index] with { Aliases = random.Next(3) == 0 ? "app" : null };
            DataplaneIntent intent = Intents.With(
                Intents.Prod with { LocalNics = [.. local.Where((_, i) => i != step)], RemoteNics = [.. remote[(step / 10)..]] },
                Intents.Prod with { Name = "other", LocalNics = [.. local[..(step / 30)]], RemoteNics = [] });

            Assert.Equal(string.Concat(new GuestNames().Hosts(intent)), string.Concat(names.Hosts(intent)));
        }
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
}
