using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>
/// The alerts and their incidents. Each is JSON in a setting of the cluster. All nodes therefore store the outbox, and the next sender continues where a dead
/// one has stopped, also without a quorum. Pure.
/// </summary>
internal sealed class AlertSettings(ImmutableSortedDictionary<string, SettingFact> settings)
{
    /// <summary>The name is part of the name of a setting, which has at most 63 bytes.</summary>
    public const int NameMax = 48;

    private const string Prefix = "alert/";
    private const string AlertPrefix = Prefix + "receiver/";
    private const string IncidentPrefix = Prefix + "incident/";

    /// <summary>JSON at most triples a text without control characters. Text and command then fit into a setting.</summary>
    private const int TextBytes = 500;
    private const int CommandBytes = 250;

    public ImmutableSortedDictionary<string, SettingFact> Source { get; } = settings;

    public ImmutableArray<Alert> Alerts { get; } = [.. Below(AlertPrefix, settings).Select(s => Parse(s, AlertJson.Default.Alert)).OfType<Alert>()];

    /// <summary>The incidents by the id of their alert.</summary>
    public ILookup<string, Incident> Incidents { get; } =
        Below(IncidentPrefix, settings).Select(s => Parse(s, AlertJson.Default.Incident)).OfType<Incident>().ToLookup(i => i.Alert, StringComparer.Ordinal);

    public static string NameOf(string alert) => AlertPrefix + alert;

    public static string NameOf(Incident incident) => IncidentPrefix + incident.Id;

    /// <summary>An empty value is the tombstone of a deleted alert.</summary>
    public static bool IsUsed(SettingFact setting) => setting.Name.StartsWith(Prefix, StringComparison.Ordinal) && setting.Value.Length > 0;

    public static string ValueOf(Alert alert) => Json(alert, AlertJson.Default.Alert);

    /// <summary>Drops VMs of the finding, and then shortens the details, until the value fits. The finding must be <see cref="Limited"/>.</summary>
    public static string ValueOf(Incident incident)
    {
        string value = Json(incident, AlertJson.Default.Incident);
        return incident switch
        {
            _ when Encoding.UTF8.GetByteCount(value) <= SettingFact.ValueBytesMax => value,
            { Finding.Vms: { Length: > 0 } vms } => ValueOf(incident with { Finding = incident.Finding with { Vms = vms[..(vms.Length * 3 / 4)] } }),
            { Details: { } details } =>
                ValueOf(incident with { Details = details.Length < TextBytes ? null : FactText.Shortened(details, details.Length * 3 / 4) }),
            { Objects: not null } => ValueOf(incident with { Objects = null }),
            { Title: not null } => ValueOf(incident with { Title = null, Parts = null }),
            _ => value,
        };
    }

    /// <summary>Returns the part of a finding that is stored. A command that is too long is omitted, because a part of it could do harm.</summary>
    public static FindingInfo Limited(FindingInfo finding) => finding with
    {
        Text = FactText.Shortened(AlertMessage.OneLine(finding.Text), TextBytes)!,
        Next = finding.Next is { } command && Encoding.UTF8.GetByteCount(command) <= CommandBytes && !command.Any(char.IsControl) ? finding.Next : null,
        Vms = finding.Vms is { } vms ? [.. vms.Select(vm => vm with { Text = null, Action = null })] : null,
        OwnText = null,
        Cause = null,
        Advice = null,
        Involves = null,
        Details = null,
        Consequences = null,
        Action = null,
    };

    /// <summary>Returns the facts that a node withdraws: replaced ones, expired incidents, and incidents of deleted alerts.</summary>
    /// <param name="others">The settings of all other nodes. An expired incident stays while one has an older state, which would count again.</param>
    public IEnumerable<SettingFact> Obsolete(IEnumerable<SettingFact> own, IEnumerable<SettingFact> others, DateTimeOffset clock)
    {
        HashSet<string> shared = [.. others.Select(s => s.Name)];
        HashSet<string> over =
        [
            .. from incident in Incidents.SelectMany(i => i)
               where !Alerts.Any(a => a.Id == incident.Alert) || (AlertRules.IsExpired(incident, clock) && !shared.Contains(NameOf(incident)))
               select NameOf(incident),
        ];
        return own.Where(s => IsUsed(s) && (over.Contains(s.Name) || Source.GetValueOrDefault(s.Name)?.Stamp.CompareTo(s.Stamp) > 0));
    }

    private static IEnumerable<string> Below(string prefix, ImmutableSortedDictionary<string, SettingFact> all) =>
        all.Values.Where(s => IsUsed(s) && s.Name.StartsWith(prefix, StringComparison.Ordinal)).Select(s => s.Value);

    /// <summary>The default encoder would need six bytes for each apostrophe and ampersand.</summary>
    private static string Json<T>(T value, JsonTypeInfo<T> type)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(bytes, new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        JsonSerializer.Serialize(writer, value, type);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    /// <returns>Null if a newer version has written the value in another way.</returns>
    private static T? Parse<T>(string value, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize(value, type);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
