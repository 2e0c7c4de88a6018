using System.CommandLine;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The options of <c>kctl create schedule</c> and <c>kctl set schedule</c>.</summary>
internal sealed class ScheduleOptions
{
    private const string DefaultTime = "01:00", NoCopy = "none";

    private static readonly TimeSpan Day = TimeSpan.FromDays(1), IntervalMin = TimeSpan.FromMinutes(30);

    private readonly Option<string?> _to = new("--to") { HelpName = "DIRECTORY" };
    private readonly Option<string[]> _at = new("--at") { HelpName = "TIME" };
    private readonly Option<string?> _every = new("--every")
    {
        Description = "repeat with this interval, such as 6h, beginning at --at; it must divide a day, and be at least 30m",
        HelpName = "DURATION",
    };
    private readonly Option<string?> _zone = new("--time-zone") { HelpName = "ZONE" };
    private readonly Option<string[]> _nodes = new("--node") { HelpName = "NODE" };
    private readonly Option<string[]> _vms = new("--vm") { HelpName = "VM" };
    private readonly Option<bool> _allVms = new("--all-vms") { Description = "back up all VMs, also later ones" };
    private readonly Option<bool> _new = new("--new") { Description = "allow a directory that is on the system disk of this node and has no backups yet" };
    private readonly RateOption _limit = new();
    private readonly Option<bool> _check = new("--check") { Description = "after each backup, read all backups of the VM, as kctl backup check does" };
    private readonly Option<bool> _boot = new("--boot") { Description = "like --check, and start each new backup as a temporary clone" };
    private readonly KeepOptions _keep;
    private readonly Option<string?> _copyTo;
    private readonly Option<string?> _passwordFile = RepositoryOptions.PasswordFile();
    private readonly Option<string?> _sharePasswordFile = ShareOptions.PasswordFile();
    private readonly Option<int?> _copyKeepDays = RepositoryOptions.KeepDays();

    /// <param name="isNew">Whether the command creates the schedule, so that options have defaults.</param>
    public ScheduleOptions(Command command, bool isNew)
    {
        _to.Description = $"directory on each of the nodes, {ShareOptions.Forms}{Note("required")}";
        _at.Description = $"time of day{Note($"default {DefaultTime}")}; repeatable, or several with commas{(isNew ? "" : ". Replaces the list")}";
        _zone.Description = $"the zone of --at, such as Europe/Berlin or UTC{Note("default: that of this node")}";
        _nodes.Description = $"a node that can write to the directory; the first one that is up makes the backups{Note("default: this one")}; repeatable";
        _vms.Description = $"back up this VM{Note("default: all, also later ones")}; repeatable{(isNew ? "" : ". Replaces the list")}";
        Option[] all = [_to, _sharePasswordFile, _at, _every, _zone, _nodes, _vms, _allVms, _new, _limit, _check, _boot];
        Array.ForEach([.. all.Where(o => !isNew || o != _allVms)], command.Add);
        _keep = new KeepOptions(command);
        _copyTo = RepositoryOptions.CopyTo(isNew ? "" : $"; {NoCopy} ends the offsite copies");
        Array.ForEach<Option>([_copyTo, _passwordFile, _copyKeepDays], command.Add);

        string Note(string text) => isNew ? $" ({text})" : "";
    }

    /// <summary>Returns a schedule with the values that the user has given.</summary>
    /// <exception cref="ProblemException">A value is wrong.</exception>
    public CreateBackupRequest Read(ParseResult parsed, Session session, CreateBackupRequest present)
    {
        Retention? kept = _keep.Read(
            parsed, new Retention(present.KeepDaily ?? 0, present.KeepWeekly ?? 0, present.KeepMonthly ?? 0, present.KeepLast ?? 0));
        bool? Flag(Option<bool> option, bool? before) => parsed.GetResult(option) is not { Implicit: false } ? before : parsed.GetValue(option) ? true : null;
        string to = parsed.GetValue(_to) is null && present.To is { } same ? same : RepositoryOptions.Directory(parsed.Required(_to));
        return WithCopy(parsed, session, present) with
        {
            To = to,
            SharePassword = ShareOptions.Password(session, to, parsed.GetValue(_sharePasswordFile)),
            At = Times(parsed, present.At),
            TimeZone = GivenText.Of(parsed.GetValue(_zone)) ?? present.TimeZone,
            Nodes = parsed.GetValue(_nodes) is { Length: > 0 } some ? [.. some] : present.Nodes,
            Vms = parsed.GetValue(_vms) is { Length: > 0 } chosen ? [.. chosen] : Flag(_allVms, null) == true ? null : present.Vms,
            KeepDaily = kept?.Daily,
            KeepWeekly = kept?.Weekly,
            KeepMonthly = kept?.Monthly,
            KeepLast = kept?.Last is > 0 and var last ? last : null,
            Limit = parsed.GetValue(_limit) ?? present.Limit,
            Check = Flag(_check, present.Check),
            Boot = Flag(_boot, Flag(_check, true) == true ? present.Boot : null),
        };
    }

    /// <summary>Opens a directory and a repository that are new to this node of the schedule, because the daemon would only fail at night.</summary>
    /// <exception cref="ProblemException">One of them cannot be used.</exception>
    public void TryOnThisHost(ParseResult parsed, Session session, CreateBackupRequest request, CreateBackupRequest present, bool update)
    {
        string here = session.Client.GetStatus().Value.Node;
        bool isShare = ShareAddress.Parse(request.To!) is not null;
        if (isShare)
        {
            ShareOptions.Test(session, request, present, here, update);
        }

        if (request.Nodes?.Contains(here) == false || !string.IsNullOrEmpty(session.Surroundings.Variable(RemoteHost.Variable)))
        {
            return;
        }

        if (!isShare && (request.To != present.To || present.Nodes?.Contains(here) == false || parsed.GetValue(_new)))
        {
            BackupDirectory.Open(request.To!, parsed.GetValue(_new));
        }

        if (request is { CopyTo: { } address, CopySecret: { } secret })
        {
            // A schedule that the daemon refuses must not leave a repository.
            session.Client.CreateSchedule(request, update, dryRun: true);
            LocalJob.Run(session, new ResticRepository(address, secret).Prepare);
        }
    }

    private CreateBackupRequest WithCopy(ParseResult parsed, Session session, CreateBackupRequest present)
    {
        string? given = GivenText.Of(parsed.GetValue(_copyTo)), file = GivenText.Of(parsed.GetValue(_passwordFile));
        string? address = given is null ? present.CopyTo : given.Equals(NoCopy, StringComparison.OrdinalIgnoreCase) ? null : ResticRepository.Check(given);
        int? days = RepositoryOptions.Days(parsed, _copyKeepDays, address is null ? null : present.CopyKeepDays);
        if (address is null && (file is not null || days is not null))
        {
            throw ProblemException.Invalid(file is null
                ? $"{_copyKeepDays.Name} needs a repository in --copy-to"
                : $"{_passwordFile.Name} needs a repository in --copy-to; {ShareOptions.Hint}");
        }

        return address is not null && present.CopyTo is null && file is null
            ? throw RepositoryOptions.NeedsPassword(address)
            : present with { CopyTo = address, CopySecret = file is null ? null : RepositoryOptions.Secret(session, file), CopyKeepDays = days };
    }

    /// <summary>Returns the times with commas. The daemon checks and sorts them.</summary>
    private string? Times(ParseResult parsed, string? present)
    {
        string? given = parsed.GetValue(_at) is { Length: > 0 } some ? string.Join(',', some) : null;
        if (GivenText.Of(parsed.GetValue(_every)) is not { } every)
        {
            return given ?? present;
        }

        TimeSpan interval = Durations.Parse(every);
        if (interval < IntervalMin || interval.Ticks % TimeSpan.TicksPerMinute != 0 || Day.Ticks % interval.Ticks != 0)
        {
            throw ProblemException.Instead($"--every must divide a day into whole minutes, and be at least 30m: '{every}'", every, "6h");
        }

        string first = GivenText.Of(given) ?? (present ?? DefaultTime).Split(',')[0];
        return TimeOnly.TryParse(first, CultureInfo.InvariantCulture, out TimeOnly start)
            ? string.Join(',', Enumerable.Range(0, (int)(Day / interval)).Select(i => start.Add(i * interval).ToString("HH:mm", CultureInfo.InvariantCulture)))
            : throw ProblemException.Instead($"--every begins at one time of day, but --at is '{first}'", first, DefaultTime);
    }
}
