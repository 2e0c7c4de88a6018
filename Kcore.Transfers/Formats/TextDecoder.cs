using System.Text;

namespace Kcore.Transfers.Formats;

/// <summary>
/// Decodes text files of users: UTF-8, UTF-16 and UTF-32, with or without a byte-order mark. Text in another encoding is refused, because a replaced character
/// would silently change a name or a password.
/// </summary>
public static class TextDecoder
{
    /// <returns>The text without a byte-order mark at its start.</returns>
    /// <exception cref="FormatException">The bytes are not text in one of these encodings. The message names the line.</exception>
    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            string text = EncodingOf(bytes).GetString(bytes).TrimStart('\ufeff');
            return text.IndexOf('\0', StringComparison.Ordinal) is >= 0 and var zero
                ? throw new FormatException($"line {text.AsSpan(0, zero).Count('\n') + 1} has a zero byte, so this is not text")
                : text;
        }
        catch (DecoderFallbackException e)
        {
            int line = bytes[..Math.Clamp(e.Index, 0, bytes.Length)].Count((byte)'\n') + 1;
            throw new FormatException($"line {line} is not text in UTF-8; an editor can save the file in this encoding, and iconv can convert it", e);
        }
    }

    /// <summary>Detects the encoding by the table of YAML 1.2, section 5.2. It needs no byte-order mark, because the first character is always ASCII.</summary>
    private static Encoding EncodingOf(ReadOnlySpan<byte> bytes) => bytes switch
    {
        [0, 0, 0xfe, 0xff, ..] or [0, 0, 0, not 0, ..] => new UTF32Encoding(bigEndian: true, byteOrderMark: false, throwOnInvalidCharacters: true),
        [0xff, 0xfe, 0, 0, ..] or [not 0, 0, 0, 0, ..] => new UTF32Encoding(bigEndian: false, byteOrderMark: false, throwOnInvalidCharacters: true),
        [0xfe, 0xff, ..] or [0, not 0, ..] => new UnicodeEncoding(bigEndian: true, byteOrderMark: false, throwOnInvalidBytes: true),
        [0xff, 0xfe, ..] or [not 0, 0, ..] => new UnicodeEncoding(bigEndian: false, byteOrderMark: false, throwOnInvalidBytes: true),
        _ => new UTF8Encoding(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true),
    };
}
