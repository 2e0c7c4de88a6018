using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Typos;
using Kcore.Ctl.Output;
using Kcore.Transfers.Restores;

namespace Kcore.Ctl.Commands.Help;

/// <summary>Finds out which objects an argument or an option names, and which of them exist.</summary>
internal static class ObjectNames
{
    /// <summary>The shell waits for the completion, and a node may have to wake a share.</summary>
    private static readonly TimeSpan BackupTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Lists the names of each kind. The command line says to which VM the disks, snapshots and backups belong.</summary>
    private static readonly Dictionary<string, Func<KcoreClient, ParseResult?, IEnumerable<string>>> Lists = new(StringComparer.Ordinal)
    {
        ["vm"] = (client, _) => client.ListVms().Value.Select(v => v.Name),
        ["network"] = (client, _) => client.ListNetworks(all: true).Value.Select(n => n.Name),
        ["nic"] = (client, _) => client.ListNics().Value.Select(n => n.Name),
        ["node"] = (client, _) => client.ListNodes().Value.Select(n => n.Name),
        ["endpoint"] = (client, _) => [.. Existing(client, "vm"), .. Existing(client, "nic"), .. Existing(client, "node")],
        ["snapshot"] = (client, _) => client.ListSnapshots().Value.Snapshots.OrEmpty().Select(SnapshotText.NameOf),
        ["snapshot of vm"] = (client, line) => client.ListSnapshots(VmIn(line)).Value.Snapshots.OrEmpty().Select(s => s.Name),
        ["disk"] = (client, _) => client.ListDisks().Value.Disks.OrEmpty().Where(d => d.Vm is null).Select(d => d.Name),
        ["disk of vm"] = (client, line) =>
            client.ListDisks(VmIn(line)).Value.Disks.OrEmpty().Where(d => d.Vm is not null).Select(d => d.Name),
        ["storage"] = (client, _) => client.ListStorages().Value.Storages.OrEmpty().Select(s => s.Name),
        ["device"] = (client, _) => client.ListDevices().Value.Devices.OrEmpty().Select(d => d.Id),
        ["image"] = (client, _) => client.ListImages(all: true).Value.Select(i => i.Name),
        ["schedule"] = (client, _) => client.ListSchedules().Value.Select(b => b.Name),
        ["backup"] = Backups,
        ["group"] = (client, _) => client.ListGroups().Value.Select(g => g.Name),
        ["alert"] = (client, _) => client.ListAlerts().Value.Select(a => a.Name),
        ["user"] = (client, _) => client.ListUsers().Value.Select(u => u.Name),
        ["token"] = (client, _) => client.ListTokens().Value.Select(t => t.Name),
        ["invitation"] = (client, _) => client.ListInvitations().Value.Where(i => i.State == InvitationInfo.Open).Select(i => i.Id),
        ["login"] = (client, _) => client.ListLogins().Value.Select(l => l.Id),
        ["task"] = (client, _) => client.ListTasks().Value.Tasks.OrEmpty().Select(t => t.Id),
        ["warning"] = (client, _) =>
            from finding in client.GetStatus().Value.Summary ?? []
            where finding?.Category is FindingSummary.Warning or FindingSummary.Acknowledged
            select finding.Id,
    };

    /// <summary>True if <see cref="Existing"/> can list the objects of a kind.</summary>
    public static bool IsKind(string kind) => Lists.ContainsKey(kind);

    /// <summary>Returns the kind that an option names, such as "node". Other options return an empty text or an unknown kind.</summary>
    public static string KindOf(Option option) => (option.Name, option.HelpName) switch
    {
        ("--for-disk" or "--boot-disk", "DISK") or ("--disk", "NAME") => "disk of vm",
        (_, "GROUPS") => "group",

        // A user of a guest and a join token are no objects of the cluster.
        ("--user", "USER") or ("--token", _) => "",
        (var flag, "NAME") => flag.TrimStart('-'),
        (_, var placeholder) => placeholder?.ToLowerInvariant() ?? "",
    };

    /// <summary>Returns the kind that an argument names. Empty for a new name.</summary>
    /// <param name="command">The command of the argument.</param>
    /// <param name="group">The command above it, such as <c>delete</c>.</param>
    public static string KindOf(Argument argument, Command command, Command? group) => argument.Name switch
    {
        "NODE" => "node",
        "VM" or "SOURCE" => "vm",
        "WARNING" => "warning",
        "SNAPSHOT" => command.Name == "vm" ? "snapshot of vm" : "snapshot",
        "DISK" => "disk of vm",
        "ID" when command.Name == "device" => "device",
        "ID" when command.Name == "revoke" => "invitation",
        "FROM" or "TO" => "endpoint",
        "NAME" when group?.Name is "create" or "attach" => "",
        "NAME" when command.Name is "logs" or "ssh" => "vm",
        "NAME" when IsKind(command.Name) => command.Name,
        "NAME" => ForeignWords.Kind(command.Name) ?? ForeignWords.Kind(group?.Name ?? "") ?? "",
        _ => "",
    };

    /// <summary>Tells a filter without results from a filter with a wrong name.</summary>
    /// <param name="kind">node or network.</param>
    /// <exception cref="ProblemException">NotFound.</exception>
    public static void CheckExists(KcoreClient client, string kind, string? name)
    {
        if (name is not null && !Existing(client, kind).Contains(name))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.NotFound, $"{kind} '{name}' does not exist", [], kind == "node" ? Remedy.ListNodes : Remedy.ListNetworks));
        }
    }

    /// <param name="line">The command line, for kinds whose objects belong to a VM.</param>
    /// <exception cref="ProblemException">The daemon does not answer.</exception>
    public static ImmutableArray<string> Existing(KcoreClient client, string kind, ParseResult? line = null) =>
        IsKind(kind) ? [.. Lists[kind](client, line).Distinct(StringComparer.Ordinal)] : [];

    /// <summary>Lists the backups in the place that the command line names. It mounts no share on this host.</summary>
    private static IEnumerable<string> Backups(KcoreClient client, ParseResult? line)
    {
        if (VmIn(line) is not { } vm)
        {
            return [];
        }

        if (ValueIn(line, "--schedule") is { } schedule)
        {
            return client.Within(BackupTimeout).ListBackups(schedule, vm).Value.Select(b => b.Name);
        }

        try
        {
            string? directory = ValueIn(line, "--from");
            return Directory.Exists(directory) ? ListJob.NamesIn(directory, vm) : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static string? VmIn(ParseResult? line)
    {
        Token? first = line?.CommandResult.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens).FirstOrDefault();
        return GivenText.Of(first?.Value.Split('/')[0]);
    }

    private static string? ValueIn(ParseResult? line, string flag)
    {
        OptionResult? option = line?.CommandResult.Children.OfType<OptionResult>().FirstOrDefault(o => o.Option.Name == flag);
        return option?.Tokens is [var token] ? token.Value : null;
    }
}
