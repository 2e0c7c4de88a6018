using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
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
        "VM" or "SOURCE" => "vm",
        "WARNING" => "warning",
        "SNAPSHOT" => "snapshot",
        "NAME" when command.Name == "logs" => "vm",
        "NAME" when group?.Name is not ("create" or "attach" or "pull") => ForeignWords.Kind(command.Name) ?? ForeignWords.Kind(group?.Name ?? "") ?? "",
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

    /// <exception cref="ProblemException">The daemon does not answer.</exception>
    public static ImmutableArray<string> Existing(KcoreClient client, string kind) => kind switch
    {
        "vm" => [.. client.ListVms().Value.Select(v => v.Name)],
        "network" => [.. client.ListNetworks(all: true).Value.Select(n => n.Name)],
        "nic" => [.. client.ListNics().Value.Select(n => n.Name)],
        "node" => [.. client.ListNodes().Value.Select(n => n.Name)],
        "snapshot" => [.. client.ListSnapshots().Value.Snapshots.OrEmpty().Select(SnapshotText.NameOf)],
        "disk" => [.. client.ListDisks().Value.Disks.OrEmpty().Where(d => d.Vm is null).Select(d => d.Name)],
        "schedule" => [.. client.ListSchedules().Value.Select(b => b.Name)],
        "group" => [.. client.ListGroups().Value.Select(g => g.Name)],
        "alert" => [.. client.ListAlerts().Value.Select(a => a.Name)],
        "warning" =>
        [
            .. from finding in client.GetStatus().Value.Summary ?? []
               where finding?.Category is FindingSummary.Warning or FindingSummary.Acknowledged
               select finding.Id,
        ],
        "image" => [.. client.ListImages().Value.Select(i => i.Name)],
        _ => [],
    };
}
