using System.Buffers;
using System.Globalization;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>
/// Parses durations such as <c>500ms</c>, <c>30s</c>, <c>1h30m</c> and <c>3d</c>, also with the units of systemd, as in <c>1min 30s</c>. A number without a unit
/// means seconds.
/// </summary>
internal static class Durations
{
    private static readonly SearchValues<char> _number = SearchValues.Create("0123456789.");

    public static TimeSpan Parse(string text) => Parse(text, TimeSpan.FromHours(24));

    /// <param name="sample">The duration in the command that an error suggests.</param>
    public static TimeSpan Parse(string text, TimeSpan most, string sample = "30s") => Seconds(text.Trim()) is { } seconds && seconds <= most.TotalSeconds
        ? TimeSpan.FromSeconds(seconds)
        : throw CommandFailure.Instead(
            $"'{text}' is not a duration between 0 and {most.TotalHours:0}h", text, sample, "500ms, 30s, 2m, 1h30m and 3d are durations");

    /// <returns>Null if the text is not a duration.</returns>
    private static double? Seconds(string text)
    {
        if (Number(text) is { } bare)
        {
            return bare;
        }

        double sum = 0;
        for (ReadOnlySpan<char> rest = text; !rest.IsEmpty;)
        {
            int digits = rest.IndexOfAnyExcept(_number);
            if (digits <= 0 || Number(rest[..digits]) is not { } value)
            {
                return null;
            }

            rest = rest[digits..].TrimStart();
            int letters = rest.IndexOfAnyExceptInRange('a', 'z') is >= 0 and var end ? end : rest.Length;
            if (UnitOf(rest[..letters]) is not { } seconds)
            {
                return null;
            }

            sum += value * seconds;
            rest = rest[letters..].TrimStart();
        }

        return text.Length > 0 ? sum : null;
    }

    private static double? Number(ReadOnlySpan<char> text) =>
        double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double value) ? value : null;

    private static double? UnitOf(ReadOnlySpan<char> name) => name switch
    {
        "ms" or "msec" => 0.001,
        "s" or "sec" or "second" or "seconds" => 1,
        "m" or "min" or "minute" or "minutes" => 60,
        "h" or "hr" or "hour" or "hours" => 3600,
        "d" or "day" or "days" => 86_400,
        "w" or "week" or "weeks" => 604_800,
        _ => null,
    };
}
