using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Which events a reader wants. Null selects all.</summary>
/// <param name="User">Also matches the user who has logged in before <c>sudo</c>.</param>
internal sealed record TimelineQuery(int Limit, string? Vm = null, string? User = null)
{
    private const int UsualLimit = 200, LimitMax = 1000, NameMax = 256;

    /// <summary>Unless this is empty, only the events of VMs that match one of these patterns count.</summary>
    public ImmutableArray<string> Patterns { get; init; } = [];

    public bool SelectsVms => Vm is not null || !Patterns.IsEmpty;

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static TimelineQuery Of(IQueryCollection query)
    {
        string? text = Checked("limit", query["limit"]);
        int limit = UsualLimit;
        bool isNumber = text is null || int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out limit);
        if (!isNumber || limit is 0 or > LimitMax)
        {
            throw Errors.Invalid($"limit is a number from 1 to {LimitMax}");
        }

        return new TimelineQuery(limit, Checked("vm", query["vm"]), Checked("user", query["user"]))
        {
            Patterns = [.. query[ApiRoute.VmPatterns].Select(pattern => Checked(ApiRoute.VmPatterns, pattern)).OfType<string>()],
        };
    }

    public bool Selects(string? vm) =>
        (Vm is null || vm == Vm) && (Patterns.IsEmpty || (vm is not null && Patterns.Any(pattern => GuestPattern.Matches(pattern, vm))));

    public bool Matches(EventInfo e) => Selects(e.Detail("vm")) && (User is null || e.Detail("user") == User || e.Detail("login") == User);

    public bool Matches(RecordedIncident incident) =>
        User is null && Patterns.IsEmpty && (Vm is null || incident.Objects.Contains($"vm/{Vm}"));

    /// <summary>Returns the query of a request that asks another node the same.</summary>
    public string ToQueryString()
    {
        KeyValuePair<string, string?>[] values =
        [
            new("limit", Limit.ToString(CultureInfo.InvariantCulture)), new("vm", Vm), new("user", User),
            .. Patterns.Select(pattern => new KeyValuePair<string, string?>(ApiRoute.VmPatterns, pattern)),
        ];
        return QueryString.Create(values.Where(value => value.Value is not null)).ToString();
    }

    private static string? Checked(string name, string? given)
    {
        string text = (given ?? "").Trim();
        if (text.Length > NameMax)
        {
            throw Errors.Invalid($"{name} has more than {NameMax} characters");
        }

        return text.Length == 0 ? null : text;
    }
}
