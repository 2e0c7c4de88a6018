using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>
/// Parses an age, a date or a time. <c>today</c> and <c>yesterday</c> begin at local midnight. Dates without a zone are UTC.
/// </summary>
internal static class PastTime
{
    public static DateTimeOffset Parse(string text, TimeProvider time)
    {
        int? daysAgo = text.ToUpperInvariant() switch { "TODAY" => 0, "YESTERDAY" => 1, _ => null };
        if (daysAgo is not null)
        {
            DateTime midnight = time.GetLocalNow().Date.AddDays(-daysAgo.Value);
            return new DateTimeOffset(midnight, time.LocalTimeZone.GetUtcOffset(midnight));
        }

        bool isDate = DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset date);
        if (!isDate && text.Count(c => c == '-') >= 2)
        {
            throw CommandFailure.Invalid($"'{text}' is not a date such as 2027-01-31", Remedy.Run("kctl help events"));
        }

        return isDate && text.AsSpan().ContainsAny('-', ':') ? date : time.GetUtcNow() - Durations.Parse(text, TimeSpan.FromDays(3650));
    }
}
