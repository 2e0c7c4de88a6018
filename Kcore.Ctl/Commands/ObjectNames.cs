using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>Finds out which objects an argument or an option names, and which of them exist.</summary>
internal static class ObjectNames
{
    /// <summary>Returns the kind that an option names, such as "node". Options for other values return an empty text or another one.</summary>
    public static string KindOf(Option option) => option.HelpName?.ToLowerInvariant() ?? "";

    /// <summary>Returns the kind that an argument names. Empty for a new name.</summary>
    /// <param name="command">The command of the argument.</param>
    /// <param name="group">The command above it, such as <c>delete</c>.</param>
    public static string KindOf(Argument argument, Command command, Command? group) => argument.Name switch
    {
        "NODE" => "node",
        "VM" => "vm",
        "SNAPSHOT" => "snapshot",
        "NAME" when command.Name == "logs" => "vm",
        "NAME" when group?.Name is not ("create" or "attach" or "pull") => ForeignWords.Kind(command.Name) ?? ForeignWords.Kind(group?.Name ?? "") ?? "",
        _ => "",
    };

    /// <summary>Tells a filter without results from a filter with a wrong name.</summary>
    /// <param name="kind">node or network.</param>
    /// <exception cref="CommandFailure">NotFound.</exception>
    public static void CheckExists(DaemonClient client, string kind, string? name)
    {
        if (name is not null && !Existing(client, kind).Contains(name))
        {
            throw new CommandFailure(new Problem(ErrorCode.NotFound, $"{kind} '{name}' does not exist", [], kind == "node" ? "kctl get nodes" : "kctl get networks"));
        }
    }

    /// <exception cref="CommandFailure">The daemon does not answer.</exception>
    public static ImmutableArray<string> Existing(DaemonClient client, string kind) => kind switch
    {
        "vm" => [.. Replies.ReadList(client.Get(Routes.Vms), Replies.Json.ImmutableArrayVmSummary).Select(v => v.Name)],
        "network" => [.. Replies.ReadList(client.Get(Paths.With(Routes.Networks, "all", "true")), Replies.Json.ImmutableArrayNetworkSummary).Select(n => n.Name)],
        "nic" => [.. Replies.ReadList(client.Get(Routes.Nics), Replies.Json.ImmutableArrayNicInfo).Select(n => n.Name)],
        "node" => [.. Replies.ReadList(client.Get(Routes.Nodes), Replies.Json.ImmutableArrayNodeSummary).Select(n => n.Name)],
        "snapshot" => [.. Replies.Read(client.Get(Routes.Snapshots), Replies.Json.SnapshotReport).Snapshots.OrEmpty().Select(SnapshotText.NameOf)],
        "disk" => [.. Replies.Read(client.Get(Routes.Disks), Replies.Json.DiskReport).Disks.OrEmpty().Where(d => d.Vm is null).Select(d => d.Name)],
        "backup" => [.. Replies.ReadList(client.Get(Routes.Backups), Replies.Json.ImmutableArrayBackupSummary).Select(b => b.Name)],
        "group" => [.. Replies.ReadList(client.Get(Routes.Groups), Replies.Json.ImmutableArrayGroupSummary).Select(g => g.Name)],
        "alert" => [.. Replies.ReadList(client.Get(Routes.Alerts), Replies.Json.ImmutableArrayAlertSummary).Select(a => a.Name)],
        "image" => [.. Replies.ReadList(client.Get(Routes.Images), Replies.Json.ImmutableArrayImageInfo).Select(i => i.Name)],
        _ => [],
    };
}
