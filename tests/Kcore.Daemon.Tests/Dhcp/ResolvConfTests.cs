using System.Net;
using System.Text;
using Kcore.Daemon.Dataplane.Hosts;

namespace Kcore.Daemon.Tests.Dhcp;

/// <summary>The host's resolv.conf, as programs and people write it.</summary>
public sealed class ResolvConfTests
{
    private const string Plain = "search home.arpa lab.example\nnameserver 192.0.2.53\nnameserver fe80::1%eth0\n";

    private static readonly ResolvConf Expected = new(["192.0.2.53", "fe80::1%eth0"], ["home.arpa", "lab.example"]);

    [Theory]
    [InlineData(Plain)]
    [InlineData("search home.arpa lab.example\r\nnameserver 192.0.2.53\r\nnameserver fe80::1%eth0")]
    [InlineData("search home.arpa lab.example\rnameserver 192.0.2.53\rnameserver fe80::1%eth0\r")]
    [InlineData("\uFEFFsearch\thome.arpa.  Lab.Example \n\n  nameserver\t192.0.2.53 \nNameserver\u00A0FE80:0::1%eth0\n")]
    [InlineData("# by hand\n;nameserver 192.0.2.9\nnameserver 192.0.2.53#a\nnameserver fe80::1%eth0 ; b\nsearch home.arpa, lab.example # c\noptions edns0")]
    [InlineData("domain old.example\nsearch older.example\n" + Plain + "nameserver 192.0.2.53\nnameserver\nsearch\nnameserver ns.example\n")]
    [InlineData(Plain + "nameserver 192.0.2.1%eth0\nnameserver fe80::2%a/b\nsearch home.arpa a..b \"c\" private.kcore.internal lab.example home.arpa\n")]
    public void Other_ways_to_write_a_file_give_the_same_result(string text) => Assert.Equal(Expected, Parse(text));

    [Fact]
    public void A_file_in_UTF_16_gives_the_same_result() =>
        Assert.Equal(Expected, ResolvConf.Parse([.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(Plain)]));

    [Theory]
    [InlineData("search a.example\ndomain home.arpa other\n", "kcore.internal home.arpa")]
    [InlineData("search a.example\nsearch .\n", "")]
    [InlineData("nameserver 192.0.2.53\n", "")]
    public void Guests_search_all_networks_before_the_domains_of_the_host(string text, string search) =>
        Assert.Equal(search, string.Join(' ', Parse(text).GuestSearch));

    [Fact]
    public void A_file_that_has_become_a_link_is_followed_and_a_missing_one_is_empty()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-resolv");
        string path = Path.Combine(directory.FullName, "resolv.conf"), target = Path.Combine(directory.FullName, "later", "resolv.conf");
        Assert.Equal(ResolvConf.Empty, ResolvConf.Read(path));
        File.CreateSymbolicLink(path, target);
        Assert.Equal(ResolvConf.Empty, ResolvConf.Read(path));

        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        File.WriteAllText(target, Plain);
        Assert.Equal(Expected, ResolvConf.Read(path));
        File.WriteAllText(target, "nameserver 0.0.0.0\n");
        Assert.Equal("127.0.0.1", Assert.Single(ResolvConf.Read(path).Servers));
        directory.Delete(recursive: true);
    }

    [Fact]
    public void Any_text_gives_values_that_fit_into_other_files_and_into_a_DHCP_option()
    {
        string[] words =
        [
            "nameserver ", "search ", "domain ", "\n", "\n", "\r", " ", " ", "\t", ",", "#", "%", ".", "::", "\0", "ä", "/", "192.0.2.1", "fe80::1", "eth0",
            "Example", new('x', 40),
        ];
        for (int seed = 0; seed < 2000; seed++)
        {
            Random random = new(seed);
            ResolvConf read = Parse(string.Concat(random.GetItems(words, random.Next(80))) + (seed % 2 == 0 ? "" : LongSearch(random)));

            Assert.All(read.Servers, server => Assert.True(IPAddress.TryParse(server.Split('%')[0], out _), $"seed {seed}"));
            Assert.All(read.Search, domain => Assert.Matches(@"^[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*\z", domain));
            Assert.InRange(read.GuestSearch.Prepend(new string('n', 63) + ".kcore.internal").Sum(domain => domain.Length + 2), 0, 255);
            Assert.Equal(read, Parse($"search {string.Join(' ', read.Search)}\n{string.Concat(read.Servers.Select(s => $"nameserver {s}\n"))}"));
        }

        static string LongSearch(Random random) => "\nsearch " + string.Join(' ', Enumerable.Range(0, 12).Select(_ => new string('d', random.Next(1, 70))));
    }

    private static ResolvConf Parse(string text) => ResolvConf.Parse(Encoding.UTF8.GetBytes(text));
}
