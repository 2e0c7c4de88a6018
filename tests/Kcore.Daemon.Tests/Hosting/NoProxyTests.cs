using System.Net;
using Kcore.Daemon.Hosting;

namespace Kcore.Daemon.Tests.Hosting;

public sealed class NoProxyTests
{
    private static readonly Uri Proxy = new("http://proxy.test:3128");

    [Theory]
    [InlineData("", "office.test", false)]
    [InlineData("*", "office.test", true)]
    [InlineData("*", "192.0.2.7", true)]
    [InlineData("a.test,*", "office.test", false)]
    [InlineData("*.office.test", "mirror.office.test", false)]
    [InlineData("office.test", "mirror.office.test:8443", true)]
    [InlineData("office.test", "backoffice.test", false)]
    [InlineData("office.test", "office.test.example", false)]
    [InlineData(".OFFICE.test.", "office.test", true)]
    [InlineData("office.test", "office.test.", true)]
    [InlineData("office.test:8443", "office.test:8443", false)]
    [InlineData("a.test, ,,office.test ", "office.test", true)]
    [InlineData("a.test office.test", "office.test", true)]
    [InlineData(".", "office.test", false)]
    [InlineData("192.0.2.7", "192.0.2.7", true)]
    [InlineData("2.7", "192.0.2.7", false)]
    [InlineData("192.0.519", "192.0.2.7", false)]
    [InlineData("192.0.2.99/24", "192.0.2.7", true)]
    [InlineData("192.0.2.128/25", "192.0.2.7", false)]
    [InlineData("192.0.2.7/33", "192.0.2.7", false)]
    [InlineData("0.0.0.0/0", "192.0.2.7", false)]
    [InlineData("192.0.2.0/24", "office.test", false)]
    [InlineData("2001:db8:0::1", "[2001:db8::1]", true)]
    [InlineData("2001:db8::/32", "[2001:db8::1]:8443", true)]
    [InlineData("2001:db8::/32", "[2001:db9::1]", false)]
    [InlineData("32.1.13.184/32", "[2001:db8::1]", false)]
    public void An_entry_means_what_it_means_to_curl(string list, string host, bool isBypassed)
    {
        var proxy = new EnvironmentProxy(new WebProxy(Proxy), list);
        var url = new Uri($"https://{host}/a.qcow2");

        Assert.Equal((isBypassed, isBypassed ? null : Proxy), (proxy.IsBypassed(url), proxy.GetProxy(url)));
    }

    [Fact]
    public void The_login_of_the_proxy_is_kept()
    {
        var login = new NetworkCredential("user", "password");

        Assert.Same(login, new EnvironmentProxy(new WebProxy(Proxy) { Credentials = login }, "").Credentials);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(16)]
    public void An_address_leaves_a_subnet_only_if_a_bit_of_the_prefix_changes(int size)
    {
        var random = new Random(size);
        for (int i = 0; i < 2000; i++)
        {
            byte[] bytes = new byte[size];
            random.NextBytes(bytes);
            int length = random.Next(1, (size * 8) + 1), changed = random.Next(size * 8);
            string list = $"{Noise(random)},{new IPAddress(bytes)}/{length},{Noise(random)}";
            bytes[changed / 8] ^= (byte)(0x80 >> (changed % 8));

            Assert.Equal((list, changed >= length), (list, NoProxyList.Matches(list, new IPAddress(bytes).ToString())));
        }
    }

    [Fact]
    public void A_name_is_in_a_domain_only_if_it_ends_with_all_its_labels()
    {
        var random = new Random(3128);
        for (int i = 0; i < 2000; i++)
        {
            string[] host = Labels(random), domain = Labels(random);
            string list = $"{Noise(random)},{new string('.', random.Next(2))}{string.Join('.', domain)},{Noise(random)}";
            bool isInside = host.TakeLast(domain.Length).SequenceEqual(domain, StringComparer.OrdinalIgnoreCase);

            Assert.Equal((list, isInside), (list, NoProxyList.Matches(list, string.Join('.', host))));
        }
    }

    private static string[] Labels(Random random) =>
        [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => random.GetString("aAb", random.Next(1, 3)))];

    /// <summary>Returns entries that match none of the hosts.</summary>
    private static string Noise(Random random) => random.GetString("x*./, \t[]%", random.Next(12));
}
