using System.Text;
using System.Text.Unicode;

namespace Kcore.Transfers.Formats;

/// <summary>
/// Decodes text files of users: UTF-8, or the encoding that a byte-order mark names. Other bytes are refused, because a replaced character
/// would silently change a name or a password.
/// </summary>
public static class TextDecoder
{
    /// <summary>It has the mark as its preamble. Otherwise, the reader would change to a lenient UTF-8 when it finds one.</summary>
    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true);

    /// <returns>The text without its byte-order mark.</returns>
    /// <exception cref="FormatException">The bytes are not text. The message names the line.</exception>
    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            using var reader = new StreamReader(new MemoryStream(bytes.ToArray()), Strict);
            string text = reader.ReadToEnd();
            return text.IndexOf('\0', StringComparison.Ordinal) is >= 0 and var zero
                ? throw new FormatException($"line {text.AsSpan(0, zero).Count('\n') + 1} has a zero byte, so it is not text in UTF-8")
                : text;
        }
        catch (DecoderFallbackException e)
        {
            int line = bytes[..Utf8.IndexOfInvalidSubsequence(bytes)].Count((byte)'\n') + 1;
            throw new FormatException(
                $"line {line} is not text in UTF-8; an editor can save the file in this encoding, and iconv can convert it", e);
        }
    }
}
