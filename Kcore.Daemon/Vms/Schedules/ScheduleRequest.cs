using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Transfers.Offsite;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Checks the request for a schedule, and adds the values that it left out. Each method throws a <see cref="RefusedException"/>.</summary>
internal static class ScheduleRequest
{
    /// <summary>Every half hour.</summary>
    private const int TimesMax = 48;

    /// <param name="self">The name of the serving node.</param>
    /// <param name="zone">The zone for a request that names none. Null leaves it to each node.</param>
    /// <param name="mayMiss">Whether the request may name VMs that do not exist.</param>
    /// <returns>The request without its secret.</returns>
    public static CreateBackupRequest Check(CreateBackupRequest request, string self, string? zone, bool mayMiss, CatalogSnapshot now)
    {
        string name = ObjectName.CheckNew(request.Name, "schedule");
        bool isShare = ShareRequest.Of(request.To) is not null;
        if (request.To?.Trim() is not { } to || !(isShare || to.StartsWith('/')))
        {
            throw Errors.Invalid(
                request.To is null ? "a directory for the backups is required"
                    : $"the directory for the backups must begin with '/', nfs:// or smb://, but is {request.To}",
                Remedy.Declare("kctl create schedule --help"));
        }

        if (request is { KeepDaily: < 0 } or { KeepWeekly: < 0 } or { KeepMonthly: < 0 } or { KeepLast: < 0 } or { CopyKeepDays: < 0 })
        {
            throw Errors.Invalid("the number of backups to keep must not be negative");
        }

        string? limit = string.IsNullOrWhiteSpace(request.Limit) ? null : request.Limit.Trim();
        if (limit is not null && TransferRate.Read(limit) is not >= ByteSize.MiB)
        {
            throw Errors.Invalid($"the limit '{limit}' is not a rate of at least 1 MiB/s", TransferRate.Examples);
        }

        ImmutableArray<string> nodes = request.Nodes is { IsDefaultOrEmpty: false } given
            ? [.. given.Select(n => NodeOf(n, now)).Distinct(StringComparer.Ordinal)]
            : [self];
        CreateBackupRequest spec = request with
        {
            Name = name,
            To = to,
            SharePassword = null,
            At = TimesOf(request.At, name, to),
            TimeZone = string.IsNullOrWhiteSpace(request.TimeZone) ? null : ZoneOf(request.TimeZone.Trim()),
            Nodes = nodes,
            Vms = request.Vms is { IsDefaultOrEmpty: false } vms ? [.. vms.Select(vm => CheckVm(vm, now, mayMiss)).Distinct(StringComparer.Ordinal)] : null,
            KeepDaily = request.KeepDaily is 0 ? null : request.KeepDaily,
            KeepWeekly = request.KeepWeekly is 0 ? null : request.KeepWeekly,
            KeepMonthly = request.KeepMonthly is 0 ? null : request.KeepMonthly,
            KeepLast = request.KeepLast is 0 ? null : request.KeepLast,
            Limit = limit,
            Check = request.Check == true || request.Boot == true ? true : null,
            Boot = request.Boot == true ? true : null,
            CopyTo = RepositoryOf(request),
            CopySecret = null,
            CopyKeepDays = request.CopyKeepDays is 0 ? null : request.CopyKeepDays,
        };
        CheckNodes(spec, now);
        return spec with { TimeZone = spec.TimeZone ?? zone };
    }

    /// <summary>Replaces the members that are given. A setting ends with the one that it depends on.</summary>
    public static CreateBackupRequest Merge(CreateBackupRequest present, SetScheduleRequest changes)
    {
        CreateBackupRequest kept = present with
        {
            Boot = changes.Check == false ? null : present.Boot,
            CopyKeepDays = changes.CopyTo?.Trim() is "" ? null : present.CopyKeepDays,
        };
        JsonNode merged = JsonSerializer.SerializeToNode(kept, ApiJson.Default.CreateBackupRequest)!;
        foreach ((string name, JsonNode? value) in JsonSerializer.SerializeToNode(changes, ApiJson.Default.SetScheduleRequest)!.AsObject())
        {
            merged[name] = value?.DeepClone();
        }

        return merged.Deserialize(ApiJson.Default.CreateBackupRequest)!;
    }

    /// <summary>Refuses a schedule that does not fit into its setting.</summary>
    public static void CheckSize(BackupSchedule schedule)
    {
        int bytes = Encoding.UTF8.GetByteCount((schedule with { Since = DateTimeOffset.MaxValue, Owed = DateTimeOffset.MaxValue }).Text);
        if (bytes > SettingFact.ValueBytesMax)
        {
            throw Errors.Invalid(
                $"schedule '{schedule.Name}' has too many names of VMs and nodes: {bytes} of {SettingFact.ValueBytesMax} bytes",
                Remedy.ListSchedules, "without names of VMs, all are backed up", "two schedules can share a directory");
        }
    }

    public static string CheckVm(string text, CatalogSnapshot now, bool mayMiss)
    {
        string vm = ObjectName.Check(text, "VM");
        return mayMiss || now.View.Vms.Any(v => v.Fact.Name == vm)
            ? vm
            : throw Errors.NotFound($"VM '{vm}' does not exist", Remedy.ListVms);
    }

    private static void CheckNodes(CreateBackupRequest spec, CatalogSnapshot now)
    {
        ImmutableArray<string> nodes = spec.Nodes!.Value;
        if (spec.Boot == true && now.View.Nodes.Values.FirstOrDefault(n => n.IsWitness && nodes.Contains(n.Name)) is { } witness)
        {
            throw Errors.Precondition(
                $"node {witness.Name} is a witness, and cannot start a backup to check it",
                Remedy.ListNodes, "--check reads the backups without starting them", "--node chooses other nodes");
        }
    }

    private static string TimesOf(string? text, string name, string to)
    {
        string[] given = (text ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        string[] times = [.. given.DefaultIfEmpty("01:00").Select(TimeOf).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];
        return times.Length <= TimesMax
            ? string.Join(',', times)
            : throw Errors.Invalid($"a schedule has at most {TimesMax} times a day, not {times.Length}");

        string TimeOf(string at) => TimeOnly.TryParse(at, CultureInfo.InvariantCulture, out TimeOnly time)
            ? time.ToString(BackupSchedule.TimeFormat, CultureInfo.InvariantCulture)
            : throw Errors.Invalid(
                $"'{at}' is not a time of day", Remedy.Declare($"kctl create schedule {name} --to {ShellWord.Of(to)} --at 01:00"));
    }

    /// <summary>Only the list of all zones finds a name in another letter case.</summary>
    private static string ZoneOf(string name) => HostZone.Find(name)?.Id
        ?? TimeZoneInfo.GetSystemTimeZones(skipSorting: true).FirstOrDefault(zone => zone.Id.Equals(name, StringComparison.OrdinalIgnoreCase))?.Id
        ?? throw Errors.Invalid(
            $"'{name}' is not a time zone", Remedy.Run("timedatectl list-timezones"), "a zone has a name such as Europe/Berlin or UTC");

    public static string? RepositoryOf(CreateBackupRequest request)
    {
        if (string.IsNullOrWhiteSpace(request.CopyTo))
        {
            return request is { CopySecret: null, CopyKeepDays: null or 0 }
                ? null
                : throw Errors.Invalid("a password and a retention for offsite copies need a repository (--copy-to)");
        }

        try
        {
            _ = request.CopySecret is { } secret ? RepositorySecret.Parse(secret) : null;
            return ResticRepository.Check(request.CopyTo);
        }
        catch (ProblemException e)
        {
            throw new RefusedException(e.Problem);
        }
    }

    public static string NodeOf(string name, CatalogSnapshot now) => now.FindNode(name.Trim()) is { } node
        ? now.NameOf(node)
        : throw Errors.NotFound($"node '{name.Trim()}' does not exist", Remedy.ListNodes);
}
