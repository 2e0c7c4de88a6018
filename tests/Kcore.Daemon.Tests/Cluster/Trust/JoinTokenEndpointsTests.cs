using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Tests.Cluster.Trust;

public sealed class JoinTokenEndpointsTests
{
    /// <summary>Generation 7 and cluster 42, in the format of version 0.3.0.</summary>
    private const string Released = "kcore1-aaaaabyaa4hbkhbdfiytqp2gjvkfwytjob3x5bmmsonkdkfpw264js6s3eaaaaaaaaaaaaaaaaaaaaaaaavb2efgp4";

    private static readonly ValueList<IPEndPoint> Two = [IPEndPoint.Parse("203.0.113.1:51820"), IPEndPoint.Parse("[2001:db8::1]:443")];

    [Fact]
    public void A_released_token_has_no_endpoints_and_is_printed_as_before()
    {
        JoinToken token = Parse(Released);

        Assert.Equal((7u, (UInt128)42), (token.Key!.Generation, token.Cluster));
        Assert.Empty(token.Endpoints);
        Assert.Equal(Released, token.Print());
    }

    [Fact]
    public void A_token_with_endpoints_is_one_word_that_begins_with_the_released_token()
    {
        string text = (Parse(Released) with { Endpoints = Two }).Print();

        Assert.Matches($"^{Released}0[a-z2-7]+9$", text);
        Assert.Equal(Two, Parse($" {text.ToUpperInvariant()}\n").Endpoints);
    }

    [Fact]
    public void Any_wrong_character_and_any_cut_inside_a_part_is_refused()
    {
        string text = (Parse(Released) with { Endpoints = Two }).Print();
        for (int i = 0; i < text.Length; i++)
        {
            Assert.False(JoinToken.TryParse(text[..i] + (text[i] == 'q' ? 'r' : 'q') + text[(i + 1)..], out _), $"changed at {i}");
            Assert.False(JoinToken.TryParse(text.Remove(i, 1), out _), $"lost at {i}");
            Assert.Equal(i == JoinTokenFormat.KeyLength, JoinToken.TryParse(text[..i], out _));
        }

        Assert.False(JoinToken.TryParse(text + "9", out _));
        Assert.False(JoinToken.TryParse(Released + "09", out _));
    }

    [Fact]
    public void Random_tokens_read_back()
    {
        var random = new Random(1);
        for (int i = 0; i < 500; i++)
        {
            var key = new RingKey((uint)random.Next(1000), new ClusterSecret(Bytes(ClusterSecret.Size)), RingKey.DefaultOverlap, null);
            IEnumerable<IPEndPoint> endpoints = Enumerable.Range(0, random.Next(JoinToken.EndpointsMax + 1))
                .Select(_ => new IPEndPoint(new IPAddress(Bytes(random.Next(2) == 0 ? 4 : 16)), random.Next(1 << 16)));
            var token = new JoinToken(key, BitConverter.ToUInt128(Bytes(16))) { Endpoints = [.. endpoints] };

            JoinToken read = Parse(token.Print());

            Assert.Equal((token.Cluster, key.Generation), (read.Cluster, read.Key!.Generation));
            Assert.Equal(token.Endpoints, read.Endpoints);
            Assert.True(read.Key.Secret.HasSameBytes(key.Secret));
        }

        byte[] Bytes(int count) => [.. Enumerable.Range(0, count).Select(_ => (byte)random.Next(256))];
    }

    private static JoinToken Parse(string text)
    {
        Assert.True(JoinToken.TryParse(text, out JoinToken? token));
        return token;
    }
}
