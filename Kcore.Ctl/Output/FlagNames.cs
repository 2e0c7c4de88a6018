using System.Collections.Frozen;
using System.Text.RegularExpressions;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>
/// Names the flags that a user has typed, where the daemon names the fields of its API. Manifests have the same fields as the API.
/// </summary>
internal static partial class FlagNames
{
    /// <summary>The fields whose flag has another name. Several flags change the hardware.</summary>
    private static readonly FrozenDictionary<string, string> Others = new Dictionary<string, string>
    {
        ["isos"] = "--iso",
        ["disks"] = "--image",
        ["nics"] = "--network",
        ["sshKeys"] = "--ssh-key",
        ["macAddress"] = "--mac",
        ["nodeUplinks"] = "--uplink",
        ["desiredState"] = "--stopped",
        ["hardware"] = "hardware",
        ["copyOn"] = "--replica-on",
        ["tpmState"] = "--tpm",
        ["retireAfterSeconds"] = "--retire-after",
    }.ToFrozenDictionary(StringComparer.Ordinal);

    /// <param name="field">Name of a field, such as <c>gatewayIp</c>.</param>
    public static string Of(string? field) => field is null ? "" : VmField.Find(field)?.Flag ?? Others.GetValueOrDefault(field)
        ?? $"--{Capital().Replace(field, letter => $"-{letter.Value.ToLowerInvariant()}")}";

    /// <summary>Replaces the names of fields in an error.</summary>
    /// <param name="problem">The error.</param>
    /// <param name="flags">The flags of the command. Fields without a flag keep their name.</param>
    public static Problem In(Problem problem, IReadOnlySet<string> flags)
    {
        return problem with { Message = Replaced(problem.Message), Details = [.. problem.Details.IsDefault ? [] : problem.Details.Select(Replaced)] };

        string Replaced(string text) => Subject().Replace(Field().Replace(text, Flag), Flag);
        string Flag(Match field) => Of(field.Value) is var flag && flags.Contains(flag) ? flag : field.Value;
    }

    [GeneratedRegex("[A-Z]", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Capital();

    /// <summary>Matches a word with a capital letter inside, but no part of a path, a quoted name or a longer word.</summary>
    [GeneratedRegex(@"(?<![\w'""/.-])[a-z]+([A-Z][a-z0-9]+)+(?![\w'""/-])", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Field();

    /// <summary>Matches the name of a field that a sentence or a detail begins with, as in "memory must be" and "publish: 80:web:80".</summary>
    [GeneratedRegex(@"^[a-z][a-z-]*(?=: | (must|is not|is required|has no|leaves|ends)\b)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Subject();
}
