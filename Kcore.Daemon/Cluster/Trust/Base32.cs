namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Lower-case base32 without padding (RFC 4648).</summary>
internal static class Base32
{
    private const string Alphabet = "abcdefghijklmnopqrstuvwxyz234567";

    public static int LengthOf(int bytes) => ((bytes * 8) + 4) / 5;

    public static string Encode(ReadOnlySpan<byte> bytes)
    {
        char[] text = new char[LengthOf(bytes.Length)];
        for (int i = 0; i < text.Length; i++)
        {
            int value = 0;
            for (int bit = i * 5; bit < (i * 5) + 5; bit++)
            {
                value = (value << 1) | (bit < bytes.Length * 8 ? (bytes[bit / 8] >> (7 - (bit % 8))) & 1 : 0);
            }

            text[i] = Alphabet[value];
        }

        return new string(text);
    }

    /// <summary>Ignores case. Returns null for a text that <see cref="Encode"/> does not write.</summary>
    public static byte[]? Decode(ReadOnlySpan<char> text)
    {
        int length = text.Length * 5 / 8;
        byte[] bytes = new byte[length + 1];
        for (int i = 0; i < text.Length; i++)
        {
            int value = char.IsAscii(text[i]) ? Alphabet.IndexOf(char.ToLowerInvariant(text[i]), StringComparison.Ordinal) : -1;
            if (value < 0)
            {
                return null;
            }

            for (int bit = 0; bit < 5; bit++)
            {
                int at = (i * 5) + bit;
                bytes[at / 8] |= (byte)(((value >> (4 - bit)) & 1) << (7 - (at % 8)));
            }
        }

        return bytes[length] == 0 && LengthOf(length) == text.Length ? bytes[..length] : null;
    }
}
