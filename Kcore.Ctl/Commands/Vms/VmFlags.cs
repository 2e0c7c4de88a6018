using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The options for all <see cref="VmField"/>s.</summary>
/// <param name="helpOf">Returns null for a field that the command lacks.</param>
internal sealed class VmFlags(Func<VmField, string?> helpOf)
{
    private readonly Dictionary<VmField, Option> _options =
        VmField.All.Where(row => helpOf(row) is not null).ToDictionary(row => row, row => OptionOf(row, helpOf(row)));

    public IEnumerable<Option> For(VmFieldTopic topic) => _options.Where(o => o.Key.Topic == topic).Select(o => o.Value);

    /// <param name="present">Returns the VM whose sizes <c>+5G</c> adds to. Null for a new VM.</param>
    public T AddTo<T>(T request, ParseResult parsed, Func<VmSummary>? present = null) =>
        VmField.Fill(request, row => ValueOf(row, parsed, present is null ? null : () => SizeOf(row, present())));

    public static Option OptionOf(VmField row, string? help = null) => row.Kind == VmFieldKind.Count
        ? new Option<int?>(row.Flag, [.. row.Aliases]) { Description = help ?? row.Help, HelpName = row.Placeholder }
        : new Option<string?>(row.Flag, [.. row.Aliases]) { Description = help ?? row.Help, HelpName = row.Placeholder };

    private JsonNode? ValueOf(VmField row, ParseResult parsed, Func<long>? presentSize) => _options.GetValueOrDefault(row) switch
    {
        Option<int?> count => (JsonNode?)parsed.GetValue(count),
        Option<string?> option when parsed.GetValue(option) is { } text => row.Kind switch
        {
            VmFieldKind.Bytes => (JsonNode?)Sizes.Parse(row.Flag, text, row.BareUnit, presentSize),
            VmFieldKind.Seconds => (int)Math.Ceiling(Durations.Parse(text, TimeSpan.FromHours(1)).TotalSeconds),
            _ => text,
        },
        _ => null,
    };

    private static long SizeOf(VmField row, VmSummary vm) => row.Member switch
    {
        "memoryBytes" => vm.MemoryBytes,
        "storageSizeBytes" when vm.DiskBytes > 0 => vm.DiskBytes,
        _ => throw CommandFailure.Invalid($"VM '{vm.Name}' has no size yet to which {row.Flag} could add", Remedy.ShowVm(vm.Name)),
    };
}
