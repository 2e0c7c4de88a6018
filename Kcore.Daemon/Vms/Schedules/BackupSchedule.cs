using System.Collections.Immutable;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>A schedule for backups. It is stored as JSON in a setting of the cluster.</summary>
/// <param name="Spec">The request, with all values that it left out.</param>
/// <param name="Since">When it was created or changed. Earlier times of the day are not made up.</param>
internal sealed record BackupSchedule(CreateBackupRequest Spec, DateTimeOffset Since)
{
    public const string TimeFormat = "HH:mm";
    private const string Prefix = "backup/";

    /// <summary>The last time that was due before the latest change. Backups that are still missing for it are made up.</summary>
    public DateTimeOffset? Owed { get; init; }

    /// <summary>Identifies the repository in facts. Null if the schedule has none.</summary>
    [JsonIgnore]
    public string? Repository => Spec.CopyTo is { } address ? DigestOf(address) : null;

    /// <summary>Identifies the path of the directory in facts.</summary>
    [JsonIgnore]
    public string Place => DigestOf(Spec.To!);

    [JsonIgnore]
    public string Name => Spec.Name;

    [JsonIgnore]
    public ImmutableArray<string> Nodes => Spec.Nodes ?? [];

    /// <summary>The value of the setting.</summary>
    [JsonIgnore]
    public string Text => JsonSerializer.Serialize(this, BackupJson.Default.BackupSchedule);

    public static string SettingOf(string name) => Prefix + name;

    /// <summary>Returns the name of the setting with <see cref="ScheduleSettings.CopySecret"/>. The API never shows it.</summary>
    public static string SecretSettingOf(string name) => "backup-secret/" + name;

    public static string? SecretOf(CatalogView view, string name) =>
        view.Settings.GetValueOrDefault(SecretSettingOf(name))?.Value is { Length: > 0 } secret ? secret : null;

    public static ImmutableArray<BackupSchedule> All(CatalogView view) =>
        [.. view.Settings.Values.Where(s => s.Name.StartsWith(Prefix, StringComparison.Ordinal)).Select(Read).OfType<BackupSchedule>()];

    public static BackupSchedule? Find(CatalogView view, string name) => view.Settings.TryGetValue(SettingOf(name), out SettingFact? setting) ? Read(setting) : null;

    public bool Covers(string vm) => Spec.Vms?.Contains(vm) ?? !vm.StartsWith(BootCheckNames.Prefix, StringComparison.Ordinal);

    /// <summary>Returns the zone of the schedule, or that of this host if the schedule has none or this host does not know it.</summary>
    public TimeZoneInfo ZoneOr(TimeZoneInfo host) => Spec.TimeZone is { } name && HostZone.Find(name) is { } own ? own : host;

    /// <summary>Returns the last of its times that has passed, and the next one. A time that a clock change skips is an hour later.</summary>
    /// <param name="host">The time zone of this host.</param>
    public (DateTimeOffset Last, DateTimeOffset Next) Around(DateTimeOffset now, TimeZoneInfo host)
    {
        TimeZoneInfo zone = ZoneOr(host);
        DateTime today = TimeZoneInfo.ConvertTime(now, zone).Date;
        DateTimeOffset[] times =
        [
            .. from at in Spec.At!.Split(',')
               from day in Enumerable.Range(-2, 5)
               let time = today.AddDays(day) + TimeOnly.ParseExact(at, TimeFormat, CultureInfo.InvariantCulture).ToTimeSpan()
               select new DateTimeOffset(time, zone.GetUtcOffset(time)),
        ];
        return (times.Where(t => t <= now).Max(), times.Where(t => t > now).Min());
    }

    /// <summary>Returns the latest time for which the schedule wants backups. Null if none has passed since it was created.</summary>
    /// <remarks>A change that is dated in the future has happened nevertheless.</remarks>
    public DateTimeOffset? DueAt(DateTimeOffset now, TimeZoneInfo host) =>
        Around(now, host).Last is var last && (last > Since || ClockSkew.IsFuture(Since, now)) ? last : Owed;

    /// <returns>Null if the schedule was deleted, or if a newer version has written it in another way.</returns>
    internal static BackupSchedule? Parse(string text)
    {
        try
        {
            return text.Length > 0
                && JsonSerializer.Deserialize(text, BackupJson.Default.BackupSchedule) is { Spec: { Name: not null, To: not null, Nodes: { IsDefault: false }, Vms: null or { IsDefault: false } } } schedule
                && (schedule.Spec.At ?? "").Split(',')
                    .All(at => TimeOnly.TryParseExact(at, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.None, out _))
                ? schedule
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static string DigestOf(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 8);

    private static BackupSchedule? Read(SettingFact setting) => Parse(setting.Value) is { } schedule && SettingOf(schedule.Name) == setting.Name ? schedule : null;
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(BackupSchedule))]
internal sealed partial class BackupJson : JsonSerializerContext;
