using System.Globalization;

namespace Kcore.Contracts;

/// <summary>Parses and formats sizes in bytes. All units are powers of 1024, so <c>4G</c>, <c>4Gi</c>, <c>4GB</c> and <c>4.0 GiB</c> mean the same.</summary>
public static class ByteSize
{
    public const long MiB = 1L << 20;
    public const long GiB = 1L << 30;

    private const string Letters = "KMGT";

    /// <summary>Result of parsing a size: either the size, or the reason why the text is invalid.</summary>
    /// <param name="Bytes">Null if the text is invalid.</param>
    /// <param name="Problem">The reason, worded as the end of a sentence that begins with the name of the flag or field.</param>
    /// <param name="Better">A similar size that is valid.</param>
    public readonly record struct Reading(long? Bytes, string Problem, string Better);

    /// <param name="bareUnit">Number of bytes in the unit that applies to a number without a unit.</param>
    public static Reading Read(string text, long bareUnit)
    {
        string trimmed = text.Trim();
        int end = trimmed.Length;
        while (end > 0 && char.IsAsciiLetter(trimmed[end - 1]))
        {
            end--;
        }

        string number = trimmed[..end].TrimEnd();
        if (number.EndsWith(".0", StringComparison.Ordinal))
        {
            // kctl itself prints whole sizes in this form.
            number = number[..^2];
        }

        if (UnitOf(trimmed[end..], bareUnit) is not { } unit || !number.Any(char.IsAsciiDigit))
        {
            return Refused(text, "is not a size", "4G");
        }

        if (number.All(char.IsAsciiDigit))
        {
            return long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long count) && count <= long.MaxValue / unit
                ? new Reading(count * unit, "", "")
                : Refused(text, "is too large", "4G");
        }

        return decimal.TryParse(number.Replace(',', '.'), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out decimal fraction)
            && fraction > 0 && fraction < long.MaxValue / unit
            ? Refused(text, "must be a whole number", Whole(fraction * unit))
            : Refused(text, "is not a size", "4G");
    }

    /// <summary>The reverse of <see cref="Read"/>: writes a size in the largest unit that keeps it exact, such as <c>1536M</c>.</summary>
    public static string Exact(long bytes, long bareUnit)
    {
        int steps = bytes > 0 ? Math.Min((int)long.TrailingZeroCount(bytes) / 10, Letters.Length) : 0;
        return steps > 0 ? $"{bytes >> (10 * steps)}{Letters[steps - 1]}" : bareUnit == 1 ? $"{bytes}" : $"{bytes}B";
    }

    /// <summary>Formats a size for people, such as <c>4.0 GiB</c>, <c>10 GiB</c> or <c>512 MiB</c>. The rounding error is at most 1 %.</summary>
    public static string Text(long bytes)
    {
        (decimal value, string unit) = Scale(bytes);
        return unit == "B" || (value >= 10 && value == decimal.Truncate(value)) ? $"{value:0} {unit}" : $"{value:0.0} {unit}";
    }

    /// <summary>Formats a partial amount in the unit of the total, such as <c>412 of 601 MiB</c>.</summary>
    public static string Text(long done, long total)
    {
        (decimal whole, string unit) = Scale(total);
        decimal part = whole == 0 ? 0 : done * whole / total;
        string format = unit is "B" or "KiB" or "MiB" ? "0" : "0.0";
        return $"{part.ToString(format, CultureInfo.InvariantCulture)} of {whole.ToString(format, CultureInfo.InvariantCulture)} {unit}";
    }

    private static Reading Refused(string text, string problem, string better) =>
        new(null, $"{problem}: '{(text.Length <= 40 ? text : text[..40] + "…")}'", better);

    private static long? UnitOf(string name, long bareUnit) => name.ToUpperInvariant() switch
    {
        "" => bareUnit,
        "B" => 1,
        [var letter, .. "" or "B" or "I" or "IB"] when Letters.Contains(letter) => 1L << (10 * (Letters.IndexOf(letter) + 1)),
        _ => null,
    };

    /// <summary>Rounds up to the next size that can be written without decimals.</summary>
    private static string Whole(decimal bytes)
    {
        int letter = Letters.Length - 1;
        while (letter > 0 && bytes % (1L << (10 * (letter + 1))) != 0 && bytes / (1L << (10 * (letter + 1))) < 1000)
        {
            letter--;
        }

        return $"{decimal.Ceiling(bytes / (1L << (10 * (letter + 1)))):0}{Letters[letter]}";
    }

    private static (decimal Value, string Unit) Scale(long bytes)
    {
        decimal value = bytes;
        int steps = 0;
        // Compare the rounded value. Otherwise 1023.96 MiB would be shown as 1024.0 MiB.
        while (decimal.Round(value, 1, MidpointRounding.AwayFromZero) >= 1024 && steps < Letters.Length)
        {
            value /= 1024;
            steps++;
        }

        return (steps == 0 ? value : decimal.Round(value, 1, MidpointRounding.AwayFromZero), steps == 0 ? "B" : $"{Letters[steps - 1]}iB");
    }
}
