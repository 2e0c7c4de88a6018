using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Operations.Health;

/// <param name="Id">That of the <see cref="FindingSummary"/>.</param>
/// <param name="Marks">The <see cref="FindingGroup.Marks"/> that the user has accepted.</param>
/// <param name="Node">The name of the node on which the user has seen the warning.</param>
internal sealed record Acknowledgement(string Id, string Marks, string By, DateTimeOffset At, string Node)
{
    /// <summary>An empty value frees the setting.</summary>
    public string ToValue() => Marks is "" ? "" : JsonSerializer.Serialize(this, AcknowledgementJson.Default.Acknowledgement);
}

/// <summary>The acknowledged warnings. Each is a setting of the cluster, so all nodes store it, and it needs no quorum. Pure.</summary>
internal sealed class Acknowledgements(CatalogView view)
{
    public const int Capacity = 100;

    /// <summary>The settings are reused, which also limits their tombstones.</summary>
    private static readonly ImmutableArray<string> Settings =
        [.. Enumerable.Range(0, Capacity).Select(slot => string.Create(CultureInfo.InvariantCulture, $"acknowledged/{slot}"))];

    public ImmutableArray<(string Setting, Acknowledgement Value)> All { get; } =
    [
        .. from setting in Settings
           let value = Parse(view.Settings.GetValueOrDefault(setting)?.Value)
           where value is not null
           select (setting, value),
    ];

    /// <summary>Several, if nodes that were apart have acknowledged the same warning.</summary>
    public IEnumerable<string> SettingsOf(string id) => All.Where(a => a.Value.Id == id).Select(a => a.Setting);

    /// <summary>The id selects a free setting, so that simultaneous requests on two nodes rarely replace each other.</summary>
    /// <returns>Null if all are in use.</returns>
    public string? SettingFor(string id)
    {
        string[] free = [.. Settings.Except(All.Select(a => a.Setting), StringComparer.Ordinal)];
        return SettingsOf(id).FirstOrDefault() ?? (free is [] ? null : free[id.Sum(c => c) % free.Length]);
    }

    /// <summary>A warning stays acknowledged if it ends on some of its nodes, but not if it reaches another one.</summary>
    public FindingGroup Applied(FindingGroup group) => group.Summary.Category == FindingSummary.Warning
        && All.Select(a => a.Value).FirstOrDefault(a => Covers(a, group)) is { } found
        ? group with
        {
            Summary = group.Summary with { Category = FindingSummary.Acknowledged, AcknowledgedBy = found.By, AcknowledgedAt = found.At },
        }
        : group;

    private static bool Covers(Acknowledgement given, FindingGroup group) =>
        given.Id == group.Summary.Id && !group.Marks.Except(FindingMarks.Split(given.Marks), StringComparer.Ordinal).Any();

    private static Acknowledgement? Parse(string? value)
    {
        try
        {
            return string.IsNullOrEmpty(value) ? null : JsonSerializer.Deserialize(value, AcknowledgementJson.Default.Acknowledgement);
        }
        catch (JsonException)
        {
            // A newer version has written it. It hides nothing here.
            return null;
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Acknowledgement))]
internal sealed partial class AcknowledgementJson : JsonSerializerContext;
