using System.Text;
using Kcore.Daemon.Cluster.Trust;

namespace Kcore.Daemon.Tests.Cluster.Trust;

public sealed class Base32Tests
{
    /// <summary>The test vectors of RFC 4648, section 10.</summary>
    [Theory]
    [InlineData("", "")]
    [InlineData("f", "my")]
    [InlineData("fo", "mzxq")]
    [InlineData("foo", "mzxw6")]
    [InlineData("foob", "mzxw6yq")]
    [InlineData("fooba", "mzxw6ytb")]
    [InlineData("foobar", "mzxw6ytboi")]
    public void The_text_is_that_of_the_standard_and_may_have_any_case(string plain, string text)
    {
        byte[] bytes = Encoding.ASCII.GetBytes(plain);

        Assert.Equal(text, Base32.Encode(bytes));
        Assert.Equal(bytes, Base32.Decode(text));
        Assert.Equal(bytes, Base32.Decode(text.ToUpperInvariant()));
    }

    [Theory]
    [InlineData("a")]
    [InlineData("mya")]
    [InlineData("mz")]
    [InlineData("my======")]
    [InlineData("m0")]
    [InlineData("\u212Ay")]
    public void A_wrong_length_spare_bits_and_other_characters_are_refused(string text) => Assert.Null(Base32.Decode(text));
}
