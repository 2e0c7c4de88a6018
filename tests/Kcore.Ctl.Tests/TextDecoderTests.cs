using System.Text;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Tests;

public sealed class TextDecoderTests
{
    public static TheoryData<Encoding> Encodings =>
        [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32, new UTF32Encoding(bigEndian: true, byteOrderMark: true)];

    [Theory]
    [MemberData(nameof(Encodings))]
    public void Text_is_read_in_the_encoding_in_which_editors_save_it(Encoding encoding)
    {
        const string Text = "name: Zürich 🏔\r\n";
        Assert.Equal(Text, TextDecoder.Decode([.. encoding.GetPreamble(), .. encoding.GetBytes(Text)]));
        Assert.Equal("", TextDecoder.Decode(encoding.GetPreamble()));
    }

    [Theory]
    [InlineData("a\nb\nZ\u00fcrich", "line 3 is not text in UTF-8")]
    [InlineData("\u00ef\u00bb\u00bfa\n\u00fc", "line 2 is not text in UTF-8")]
    [InlineData("a\nb\u00c3", "line 2 is not text in UTF-8")]
    [InlineData("a\0b\0", "line 1 has a zero byte")]
    [InlineData("a\nb\0", "line 2 has a zero byte")]
    public void Text_of_a_code_page_is_refused_with_its_line(string text, string message) =>
        Assert.Contains(message, Assert.Throws<FormatException>(() => TextDecoder.Decode(Encoding.Latin1.GetBytes(text))).Message, StringComparison.Ordinal);
}
