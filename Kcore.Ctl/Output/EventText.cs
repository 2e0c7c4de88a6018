using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class EventText
{
    /// <summary>Formats an event as one line. The message names the network, so only the wide format has a column for it.</summary>
    public static string Line(EventInfo e, TimeText times, bool wide) => Printable.Of(
        $"{times.Of(e.Time),-4}  {e.Type,-16}  {e.Node ?? "-",-8}  {(wide ? $"{e.Network ?? "-",-12}  " : "")}{e.Message}{Actor(e.Details)}");

    public static string Actor(ImmutableSortedDictionary<string, string>? details)
    {
        string? user = details?.GetValueOrDefault("user"), login = details?.GetValueOrDefault("login");
        if (details is null || user is null)
        {
            return "";
        }

        string via = details.GetValueOrDefault("via") == "page" ? ", web UI" : "";
        return $" (by {(login is null ? user : $"{login} as {user}")} on {details.GetValueOrDefault("userNode")}{via})";
    }

    /// <summary>Formats a time as UTC with microseconds, so that event lines of several hosts can be sorted as text.</summary>
    public static string Time(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);
}
