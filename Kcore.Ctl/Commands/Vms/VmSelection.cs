using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The flags of <c>kctl get vms</c> that select and sort VMs.</summary>
internal sealed class VmSelection
{
    public static readonly ImmutableArray<string> States = ["Running", "Stopped", "Paused", "Failed", "Pulling", "Creating", "Starting", "Stopping", "Moving", "Deleting", "Unknown"];

    /// <summary>Amounts begin with the largest, as in <c>kctl top</c>, and texts with the first of the alphabet.</summary>
    private static readonly ImmutableArray<(string Name, Func<IEnumerable<VmSummary>, IEnumerable<VmSummary>> Order)> _orders =
    [
        ("name", vms => vms),
        ("cpu", vms => vms.OrderByDescending(v => v.Cpu)),
        ("memory", vms => vms.OrderByDescending(v => v.MemoryBytes)),
        ("disk", vms => vms.OrderByDescending(v => v.DiskBytes)),
        ("age", vms => vms.OrderBy(v => v.CreatedAt ?? DateTimeOffset.MaxValue)),
        ("state", vms => vms.OrderBy(v => v.State, StringComparer.Ordinal)),
        ("node", vms => vms.OrderBy(v => v.Node, StringComparer.Ordinal)),
    ];

    private readonly Option<string?> _node = new("--node") { Description = "only VMs on this node", HelpName = "NODE" };
    private readonly Option<string?> _network = new("--network") { Description = "only VMs on this network", HelpName = "NETWORK" };
    private readonly Option<string?> _state = new("--state") { Description = "only VMs in this state, such as running, stopped or failed", HelpName = "STATE" };
    private readonly Option<string[]> _labels = new("--label", "-l", "--selector")
    {
        Description = "only VMs with this label: env=prod, env!=prod, or env for any value; repeatable",
        HelpName = "KEY=VALUE",
    };

    private readonly Option<string?> _sort = new("--sort") { Description = $"{string.Join(", ", _orders.SkipLast(1).Select(o => o.Name))} or {_orders[^1].Name}. Amounts begin with the largest", HelpName = "COLUMN" };

    public static string SortNames => string.Join(' ', _orders.Select(o => o.Name));

    public void AddTo(Command command)
    {
        command.Add(_node);
        command.Add(_network);
        command.Add(_state);
        command.Add(_labels);
        command.Add(_sort);
    }

    /// <summary>Returns the selected VMs in the JSON of the daemon.</summary>
    /// <param name="body">The reply with all VMs.</param>
    /// <exception cref="ProblemException">A flag has an unknown value.</exception>
    public Reply<ImmutableArray<VmSummary>> Apply(ParseResult parsed, KcoreClient client, Reply<ImmutableArray<VmSummary>> body)
    {
        string? node = parsed.GetValue(_node), network = parsed.GetValue(_network);
        string? state = Known(parsed.GetValue(_state), "state", States), sort = Known(parsed.GetValue(_sort), "column", [.. _orders.Select(o => o.Name)]);
        Func<VmSummary, bool>[] conditions = [.. (parsed.GetValue(_labels) ?? []).SelectMany(text => text.Split(',')).Select(ConditionOf)];
        if ((node ?? network ?? state ?? sort) is null && conditions.Length == 0)
        {
            return body;
        }

        bool IsOn(VmSummary vm) => (vm.Networks ?? throw CommandFailure.BadReply("kcored does not say on which networks the VMs are")).Contains(network);
        return OneOf.Choose(body, Replies.Json.ImmutableArrayVmSummary, all =>
        {
            VmSummary[] found =
            [
                .. all.Where(v => (node is null || v.Node == node) && (network is null || IsOn(v)) && (state is null || v.State == state))
                    .Where(v => Array.TrueForAll(conditions, holds => holds(v))),
            ];
            if (found.Length == 0)
            {
                ObjectNames.CheckExists(client, "node", node);
                ObjectNames.CheckExists(client, "network", network);
            }

            return _orders.First(o => o.Name == (sort ?? "name")).Order(found);
        });
    }

    /// <summary>Reads one condition for a label. An empty one is refused, because a script with an unset variable would otherwise get all VMs.</summary>
    private static Func<VmSummary, bool> ConditionOf(string text)
    {
        string[] parts = text.Split(["!=", "==", "="], 2, StringSplitOptions.TrimEntries);
        (string key, string? value) = (parts[0], parts.ElementAtOrDefault(1));
        bool isWanted = !text.Contains("!=", StringComparison.Ordinal);
        return LabelText.FaultOf(LabelText.None.Add(key, value ?? "")) is { } fault
            ? throw CommandFailure.Invalid(
                $"--label: {fault}", Remedy.Run("kctl get vms -o wide"), "the forms are env=prod, env!=prod and env")
            : vm => (vm.Labels?.GetValueOrDefault(key) is { } present && (value ?? present) == present) == isWanted;
    }

    /// <summary>Returns the value as kctl writes it.</summary>
    private static string? Known(string? given, string what, ImmutableArray<string> known) => given is null ? null
        : known.FirstOrDefault(k => string.Equals(k, given.Trim(), StringComparison.OrdinalIgnoreCase))
            ?? throw CommandFailure.Instead($"there is no {what} '{given}'", given, WordDistance.Nearest(known, given) ?? known[0], $"known are {string.Join(", ", known)}");
}
