using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.Tofu.Plugin;
using Kcore.Tofu.Plugin.Wire;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Tests;

public sealed class SchemaTests
{
    [Fact]
    public void Every_member_of_a_request_is_an_attribute_or_is_left_out_on_purpose()
    {
        ApiJson json = ApiJson.Default;

        Assert.Equal(["anyNode", "hardware", "password", "sshKeysRevision", "storageBackend"], Missing(json.CreateVmRequest, VmSchema.Vm));
        Assert.Equal(["model", "pciAddress"], Missing(json.VmNicRequest, VmSchema.Nic));
        Assert.Equal(["internalNetmask", "moveHostIp", "noOutboundNat"], Missing(json.CreateNetworkRequest, NetworkSchema.Network));
        Assert.Empty(Missing(json.VmDiskRequest, VmSchema.Disk));
        Assert.Empty(Missing(json.CreateGroupRequest, FirewallGroupResource.Schema));
        Assert.Empty(Missing(json.CreateBackupRequest, BackupScheduleResource.Schema));

        static IEnumerable<string> Missing(JsonTypeInfo contract, Block schema) =>
            contract.Properties.Select(member => member.Name).Where(name => schema.Fields.All(field => field.Member != name)).Order(StringComparer.Ordinal);
    }

    [Fact]
    public void Attributes_have_the_names_of_the_manifests_in_snake_case()
    {
        IEnumerable<string> manifests = ReferencePage.CodeIn(new ReferencePage("manifests").Text).Select(JsonNamingPolicy.SnakeCaseLower.ConvertName);

        Assert.Equal(
            ["copy_secret", "labels", "share_password"],
            ResourceTypes.Schemas.Values.SelectMany(AllFields).Where(field => field.Source != Source.ReadOnly).Select(field => field.Name)
                .Except(manifests).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Secrets_are_sensitive() => Assert.Equal(
        ["copy_secret", "password_hash", "share_password", "token", "user_data"],
        ResourceTypes.Schemas.Values.Append(Connection.Schema).SelectMany(schema => SchemaMessages.Of(schema).Block.Attributes)
            .Where(attribute => attribute.Sensitive).Select(attribute => attribute.Name).Order(StringComparer.Ordinal));

    [Theory]
    [InlineData("name", "\"string\" required")]
    [InlineData("node", "\"string\" computed")]
    [InlineData("cpu", "\"number\" optional computed")]
    [InlineData("memory_bytes", "\"string\" optional computed")]
    [InlineData("protect", "\"bool\" optional computed")]
    [InlineData("labels", "[\"map\",\"string\"] optional computed")]
    [InlineData("ssh_keys", "[\"list\",\"string\"] optional computed")]
    [InlineData("isos", "List(image, sha256) optional computed")]
    public void Types_follow_from_the_contract(string name, string expected)
    {
        AttributeSchema sent = SchemaMessages.Of(VmSchema.Vm).Block.Attributes.Single(attribute => attribute.Name == name);
        string type = sent.NestedType is { } nested
            ? $"{nested.Nesting}({string.Join(", ", nested.Attributes.Select(a => a.Name))})"
            : sent.Type.ToStringUtf8();

        Assert.Equal(expected, $"{type}{(sent.Required ? " required" : "")}{(sent.Optional ? " optional" : "")}{(sent.Computed ? " computed" : "")}");
    }

    [Theory]
    [InlineData("{'memory_bytes': '1.5G'}", "memory_bytes must be a whole number: '1.5G'; a valid one is \"1536M\"")]
    [InlineData("{'disks': [{'name': 'data', 'size_bytes': 'big'}]}", "disks[0].size_bytes is not a size")]
    [InlineData("{'disks': [{'size_bytes': '1G'}]}", "a data disk needs a name")]
    [InlineData("{'nics': []}", "nics has no entries")]
    [InlineData("{'nics': [{'network': 'a', 'publish': ['80:web:80']}]}", "nics[0].publish has \"80:web:80\", which is not like")]
    [InlineData("{'ssh_keys': [null]}", "ssh_keys[0] must not be null")]
    [InlineData("{'labels': {'tofu': 'x'}}", "must not have the key tofu")]
    public void A_mistake_that_the_daemon_would_miss_is_named(string changes, string fault) =>
        Assert.Contains(fault, Assert.Single(Validation.Faults(VmSchema.Vm, Examples.Config.Changed(changes))).Fault, StringComparison.Ordinal);

    [Fact]
    public void Unknown_values_are_no_mistakes() => Assert.Empty(Validation.Faults(VmSchema.Vm, VmSchema.Vm.Build(_ => Value.Unknown)));

    [Fact]
    public void The_Reference_lists_all_attributes() => Assert.Null(new ReferencePage("opentofu").DifferenceFromGenerated(
        ResourceTypes.Schemas.Select(type => (Title: $"Resource {type.Key}", Schema: type.Value))
            .Prepend(("Provider", Connection.Schema))
            .Concat(DataSource.All.Select(source => ($"Data source {source.Name}", source.Schema)))
            .SelectMany(part => Section(part.Item1, part.Item2))));

    private static IEnumerable<Field> AllFields(Block block) =>
        block.Fields.Concat(block.Fields.Select(f => f.Element).OfType<Block>().SelectMany(AllFields));

    private static IEnumerable<string> Section(string title, Block schema) =>
        [$"## {title}", "", .. ReferencePage.Table(["Attribute", "Type", "If omitted", "Meaning"], Rows(schema, "")), ""];

    private static IEnumerable<IReadOnlyList<string>> Rows(Block block, string prefix)
    {
        foreach (Field field in block.Fields)
        {
            string meaning = field switch
            {
                { Source: Source.ReadOnly, Element: { } row } => $"{field.Description} Each has {string.Join(", ", row.Fields.Select(f => $"`{f.Name}`"))}.",
                { ForcesReplacement: not null } => $"{field.Description} **A change can replace the object.**",
                _ => field.Description,
            };
            yield return [$"`{prefix}{field.Name}`", TypeOf(field.Shape) + (field.IsSensitive ? ", sensitive" : ""), Omitted(field), meaning];
            foreach (IReadOnlyList<string> row in field is { Source: not Source.ReadOnly, Element: { } inner } ? Rows(inner, $"{field.Name}[].") : [])
            {
                yield return row;
            }
        }
    }

    private static string TypeOf(Shape shape) => shape switch
    {
        Shape.List list => $"list of {TypeOf(list.Element)}",
        Shape.Map map => $"map of {TypeOf(map.Element)}",
        Shape.Text => "string",
        Shape.Flag => "bool",
        Block => "object",
        _ => shape.GetType().Name.ToLowerInvariant(),
    };

    private static string Omitted(Field field) => field.Source switch
    {
        Source.Default => $"`{field.Default(Value.Null)}`",
        Source.ReadOnly => "read-only",
        _ => field.Source.ToString().ToLowerInvariant(),
    };
}
