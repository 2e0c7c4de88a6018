using Google.Protobuf;
using Kcore.Tofu.Plugin.Wire;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Plugin;

/// <summary>Describes schemas to tofu. Pure.</summary>
internal static class SchemaMessages
{
    public static VersionedSchema Of(Block block) => new() { Block = new BlockSchema { Attributes = { block.Fields.Select(Of) } } };

    /// <summary>tofu lets a provider fill in an omitted attribute only if it is computed, so all optional attributes are.</summary>
    private static AttributeSchema Of(Field field) => new()
    {
        Name = field.Name,
        Description = field.Description,
        Type = field.Element is null ? ByteString.CopyFromUtf8(ConstraintOf(field.Shape)) : ByteString.Empty,
        NestedType = field.Element is { } element
            ? new NestedType { Nesting = NestedType.Types.Nesting.List, Attributes = { element.Fields.Select(Of) } }
            : null,
        Required = field.Source == Source.Required,
        Optional = field.Source is not (Source.Required or Source.ReadOnly),
        Computed = field.Source != Source.Required,
        Sensitive = field.IsSensitive,
    };

    private static string ConstraintOf(Shape shape) => shape switch
    {
        Shape.Number => "\"number\"",
        Shape.Flag => "\"bool\"",
        Shape.List list => $"[\"list\",{ConstraintOf(list.Element)}]",
        Shape.Map map => $"[\"map\",{ConstraintOf(map.Element)}]",
        _ => "\"string\"",
    };
}
