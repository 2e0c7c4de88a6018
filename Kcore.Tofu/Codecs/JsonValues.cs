using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Codecs;

/// <summary>Converts objects to and from two forms of JSON: the one of a state file, and the one of the API. They differ in the names and in sizes.</summary>
internal static class JsonValues
{
    /// <summary>Reads a state, which another version of the provider may have written. Missing attributes are null, and unknown ones are dropped.</summary>
    /// <param name="json">Empty for null.</param>
    /// <exception cref="FormatException">The bytes are not an object of this schema.</exception>
    public static Value ReadState(Block schema, ReadOnlyMemory<byte> json)
    {
        try
        {
            using JsonDocument? document = json.IsEmpty ? null : JsonDocument.Parse(json);
            return document is null ? Value.Null : Read(schema, document.RootElement, field => field.Name);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw new FormatException($"the state does not match its schema: {e.Message}", e);
        }
    }

    /// <summary>Gives new attributes their defaults, so that the plan of an older state is empty also without a refresh.</summary>
    public static Value UpgradeState(Block schema, ReadOnlyMemory<byte> json) =>
        ReadState(schema, json) is { IsNull: false } state ? schema.WithDefaults(state) : Value.Null;

    /// <returns>Empty for null.</returns>
    public static byte[] WriteState(Block schema, Value state) => Encoding.UTF8.GetBytes(Write(schema, state, field => field.Name)?.ToJsonString() ?? "");

    /// <summary>Converts a record of the API. Attributes that it lacks get their defaults.</summary>
    public static Value FromContract<T>(Block schema, T record, JsonTypeInfo<T> contract) =>
        schema.WithDefaults(Read(schema, JsonSerializer.SerializeToElement(record, contract), field => field.Member));

    /// <summary>Creates a request from the attributes that are neither null nor unknown.</summary>
    /// <exception cref="FormatException">A number is too large for its member.</exception>
    public static T ToContract<T>(Block schema, Value value, JsonTypeInfo<T> contract)
    {
        try
        {
            return Write(schema, value, field => field.Member).Deserialize(contract)!;
        }
        catch (JsonException e)
        {
            throw new FormatException($"the value of {JsonNamingPolicy.SnakeCaseLower.ConvertName(e.Path?.Split('.')[^1] ?? "")} is out of range", e);
        }
    }

    private static Value Read(Shape shape, JsonElement json, Func<Field, string?> nameOf) => json.ValueKind == JsonValueKind.Null ? Value.Null : shape switch
    {
        Shape.Size when json.ValueKind == JsonValueKind.Number => new Value.Text(ByteSize.Exact(json.GetInt64(), bareUnit: 1)),
        Shape.Number => new Value.Number(json.GetInt64()),
        Shape.Flag => new Value.Flag(json.GetBoolean()),
        Shape.List list => Value.ListOf(json.EnumerateArray().Select(item => Read(list.Element, item, nameOf))),
        Shape.Map map => Value.MapOf(json.EnumerateObject().Select(entry => (entry.Name, Read(map.Element, entry.Value, nameOf)))),
        Block block => block.Build(field =>
            nameOf(field) is { } name && json.TryGetProperty(name, out JsonElement member) ? Read(field.Shape, member, nameOf) : Value.Null),
        _ => new Value.Text(json.GetString()!),
    };

    private static JsonNode? Write(Shape shape, Value value, Func<Field, string?> nameOf) => (shape, value) switch
    {
        (_, Value.Text text) => JsonValue.Create(text.Content),
        (_, Value.Number number) => JsonValue.Create(number.Content),
        (_, Value.Flag flag) => JsonValue.Create(flag.Content),
        (Shape.List list, Value.List) => new JsonArray(value.Items.Select(item => Write(list.Element, item, nameOf)).ToArray()),
        (Shape.Map map, Value.Map all) => new JsonObject(all.Entries.Select(e => KeyValuePair.Create(e.Key, Write(map.Element, e.Value, nameOf)))),
        (Block block, Value.Map) => new JsonObject(
            from field in block.Fields
            let name = nameOf(field)
            let member = Write(field.Shape, value[field.Name], nameOf)
            where name is not null && member is not null
            select KeyValuePair.Create<string, JsonNode?>(name!, member)),
        _ => null,
    };
}
