using System.Net;
using System.Security.Cryptography;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Tests.Api.Web;

/// <summary>The port and the certificate for HTTPS.</summary>
public sealed class WebSettingsTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();
    private readonly ClusterSecret _secret = new(RandomNumberGenerator.GetBytes(ClusterSecret.Size));

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("0")]
    [InlineData("65536")]
    [InlineData("on")]
    [InlineData("")]
    public void Only_a_port_or_off_is_accepted(string text) => Assert.Throws<RefusedException>(() => HttpsSetting.Parse(text));

    [Fact]
    public void Nodes_keep_their_certificates_and_share_one_pin_until_the_cluster_key_changes()
    {
        WebCertificate first = Make(_secret, "node-a");

        Assert.Equal(first, Make(_secret, "node-a"));
        Assert.Equal(first.Pin, Make(_secret, "node-b").Pin);
        Assert.NotEqual(first.Pin, Make(new ClusterSecret(RandomNumberGenerator.GetBytes(ClusterSecret.Size)), "node-b").Pin);
    }

    [Fact]
    public void The_shared_certificate_fits_into_a_setting_and_stays_until_the_key_or_the_addresses_change()
    {
        DateTimeOffset now = DateTimeOffset.UnixEpoch;
        string[] nodes = [.. Enumerable.Repeat(new string('n', 63), WebCertificate.NodesMax)];
        IPAddress[] addresses = [.. Enumerable.Range(1, WebCertificate.NodesMax + 1).Select(i => IPAddress.Parse($"2001:db8::{i}"))];
        string stored = WebCertificate.ForSetting(_secret, null, nodes, addresses, now);
        WebCertificate shared = WebCertificate.OfSetting(_secret, stored, now)!;

        Assert.InRange(stored.Length, 1, SettingFact.ValueBytesMax);
        Assert.DoesNotContain("PRIVATE", stored, StringComparison.Ordinal);
        Assert.Matches("^([0-9A-F]{2}:){31}[0-9A-F]{2}$", shared.Fingerprint);
        Assert.Equal(Make(_secret, "node-a").Pin, shared.Pin);
        Assert.Equal(stored, WebCertificate.ForSetting(_secret, stored, nodes, addresses, now));
        Assert.NotEqual(stored, WebCertificate.ForSetting(_secret, stored, nodes, [IPAddress.Loopback], now));
        Assert.Null(WebCertificate.OfSetting(new ClusterSecret(RandomNumberGenerator.GetBytes(ClusterSecret.Size)), stored, now));
        Assert.Null(WebCertificate.OfSetting(_secret, "damaged", now));
    }

    [Fact]
    public void The_file_of_a_user_needs_the_key_and_may_come_from_Windows()
    {
        WebCertificate made = Make(_secret, "node-a");
        Assert.Throws<IOException>(() => WebCertificate.Read(_file));

        File.WriteAllText(_file, "\ufeff" + made.Pem.ReplaceLineEndings("\r\n"));
        Assert.Equal(made.Pin, WebCertificate.Read(_file).Pin);
    }

    [Fact]
    public void A_certificate_that_is_not_valid_yet_is_replaced()
    {
        DateTimeOffset now = DateTimeOffset.UnixEpoch, ahead = now.AddYears(1);
        WebCertificate early = WebCertificate.OfCluster(_secret, "node-a", [IPAddress.Loopback], _file, ahead);

        Assert.NotEqual(early.Fingerprint, Make(_secret, "node-a").Fingerprint);
        Assert.Null(WebCertificate.OfSetting(_secret, WebCertificate.ForSetting(_secret, null, ["node-a"], [], ahead), now));
    }

    private WebCertificate Make(ClusterSecret secret, string node) =>
        WebCertificate.OfCluster(secret, node, [IPAddress.Loopback], _file, DateTimeOffset.UnixEpoch);

    [Theory]
    [InlineData(" Kcore.Example.org/ ", "https://kcore.example.org")]
    [InlineData("https://kcore:443", "https://kcore")]
    [InlineData("https://[::1]:4443", "https://[::1]:4443")]
    [InlineData("OFF", null)]
    public void The_public_URL_is_stored_as_browsers_send_it(string typed, string? stored) => Assert.Equal(stored, PublicUrl.Parse(typed));

    [Theory]
    [InlineData("of")]
    [InlineData("http://kcore.example.org")]
    [InlineData("https://example.org/kcore")]
    public void Other_public_URLs_are_refused(string typed) => Assert.Throws<RefusedException>(() => PublicUrl.Parse(typed));
}
