using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;

namespace Kcore.Ctl.Commands;

/// <summary>The options of <c>kctl create backup</c> and <c>kctl set backup</c>.</summary>
internal sealed class ScheduleOptions
{
    private readonly Option<string?> _to = new("--to") { HelpName = "DIRECTORY" };
    private readonly Option<string?> _at = new("--at") { HelpName = "TIME" };
    private readonly Option<string[]> _nodes = new("--node") { HelpName = "NODE" };
    private readonly Option<string[]> _vms = new("--vm") { HelpName = "VM" };
    private readonly Option<bool> _allVms = new("--all-vms") { Description = "back up all VMs, also later ones" };
    private readonly Option<bool> _new = new("--new") { Description = "allow a directory that is on the system disk of this node and has no backups yet" };
    private readonly RateOption _limit = new();
    private readonly Option<bool> _check = new("--check") { Description = "after each backup, read all backups of the VM, as kctl backup check does" };
    private readonly Option<bool> _boot = new("--boot") { Description = "like --check, and start each new backup as a temporary copy" };
    private readonly KeepOptions _keep;

    /// <param name="isNew">Whether the command creates the schedule, so that options have defaults.</param>
    public ScheduleOptions(Command command, bool isNew)
    {
        _to.Description = $"directory on each of the nodes, for example a share that is mounted there{Note("required")}";
        _at.Description = $"time of day on the node that makes the backups{Note("default 01:00")}";
        _nodes.Description = $"a node that can write to the directory; the first one that is up makes the backups{Note("default: this one")}; repeatable";
        _vms.Description = $"back up this VM{Note("default: all, also later ones")}; repeatable{(isNew ? "" : ". Replaces the list")}";
        Option[] all = [_to, _at, _nodes, _vms, _allVms, _new, _limit, _check, _boot];
        Array.ForEach([.. all.Where(o => !isNew || o != _allVms)], command.Add);
        _keep = new KeepOptions(command);

        string Note(string text) => isNew ? $" ({text})" : "";
    }

    /// <summary>Returns a schedule with the values that the user has given.</summary>
    /// <exception cref="CommandFailure">A value is wrong, or this node cannot write to a new directory.</exception>
    public CreateBackupRequest Read(ParseResult parsed, Session session, CreateBackupRequest present)
    {
        Retention? kept = _keep.Read(parsed, new Retention(present.KeepDaily ?? 0, present.KeepWeekly ?? 0, present.KeepMonthly ?? 0));
        bool? Flag(Option<bool> option, bool? before) => parsed.GetResult(option) is not { Implicit: false } ? before : parsed.GetValue(option) ? true : null;
        CreateBackupRequest request = present with
        {
            To = parsed.GetValue(_to) is null && present.To is { } to ? to : Path.GetFullPath(parsed.Required(_to)),
            At = parsed.GetValue(_at) ?? present.At,
            Nodes = parsed.GetValue(_nodes) is { Length: > 0 } some ? [.. some] : present.Nodes,
            Vms = parsed.GetValue(_vms) is { Length: > 0 } chosen ? [.. chosen] : Flag(_allVms, null) == true ? null : present.Vms,
            KeepDaily = kept?.Daily,
            KeepWeekly = kept?.Weekly,
            KeepMonthly = kept?.Monthly,
            Limit = parsed.GetValue(_limit) ?? present.Limit,
            Check = Flag(_check, present.Check),
            Boot = Flag(_boot, Flag(_check, true) == true ? present.Boot : null),
        };
        string here = Replies.Read(session.Client.Get(Routes.Status), Replies.Json.StatusReport).Node;
        if (request.To != present.To && request.Nodes?.Contains(here) != false && string.IsNullOrEmpty(session.Surroundings.Variable(RemoteHost.Variable)))
        {
            // The daemon writes there at night. Find a missing directory now.
            BackupFolder.Open(request.To, parsed.GetValue(_new));
        }

        return request;
    }
}
