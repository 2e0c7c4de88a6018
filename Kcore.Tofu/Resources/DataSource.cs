using System.Collections.Immutable;
using System.Text.Json.Serialization.Metadata;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources;

/// <summary>A data source that lists objects. Each element has the members of the API.</summary>
/// <param name="Read">Completes a configuration with the list.</param>
internal sealed record DataSource(string Name, Block Schema, Func<KcoreClient, Value, Value> Read)
{
    public static ImmutableArray<DataSource> All { get; } =
    [
        Of("nodes", "The nodes of the cluster.", ApiJson.Default.NodeSummary, (client, _) => client.ListNodes().Value),
        Of("images", "The images that each node has or can download.", ApiJson.Default.ImageInfo, (client, _) => client.ListImages(all: true).Value),
        Of(
            "vms",
            "The VMs of the cluster. `instance_id` is the `id` of a `kcore_vm`.",
            ApiJson.Default.VmSummary,
            (client, config) => client.ListVms().Value.Where(vm => HasLabels(vm, config["labels"])),
            new Field("labels", new Shape.Map(new Shape.Text()), "Selects the VMs that have all these labels.").Kept()),
    ];

    private static DataSource Of<T>(
        string name, string description, JsonTypeInfo<T> contract, Func<KcoreClient, Value, IEnumerable<T>> list, params ImmutableArray<Field> filters)
    {
        Block element = Contract.Answer(contract);
        return new DataSource(
            $"kcore_{name}",
            new Block(filters.Add(new Field(name, new Shape.List(element), description).ReadOnly())),
            (client, config) => config.With(name, Value.ListOf(list(client, config).Select(item => JsonValues.FromContract(element, item, contract)))));
    }

    private static bool HasLabels(VmSummary vm, Value labels) =>
        labels is not Value.Map wanted || wanted.Entries.All(label => vm.Labels?.GetValueOrDefault(label.Key) == label.Value.AsText);
}
