using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kcore.Tofu.Schemas;

/// <summary>Derives the names and types of attributes from a record of the API. It uses the generated JSON metadata, which native code also has.</summary>
internal static class Contract
{
    /// <param name="name">The name of a member, in snake case.</param>
    /// <param name="element">The schema of the elements, if the member is a list of records.</param>
    public static Field Attribute(this JsonTypeInfo record, string name, string description, Block? element = null) =>
        record.Properties.Where(member => NameOf(member) == name).Select(member => FieldOf(member, description, element)).SingleOrDefault()
        ?? throw new ArgumentException($"{record.Type.Name} has no member {name} of a type that an attribute can have", nameof(name));

    /// <summary>Returns all members of an answer as read-only attributes, except for nested records.</summary>
    public static Block Answer(JsonTypeInfo record) =>
        new([.. record.Properties.Select(member => FieldOf(member, "", element: null)?.ReadOnly()).OfType<Field>()]);

    private static string NameOf(JsonPropertyInfo member) => JsonNamingPolicy.SnakeCaseLower.ConvertName(member.Name);

    private static Field? FieldOf(JsonPropertyInfo member, string description, Block? element)
    {
        // The only converter of a member is the one that reads sizes with a unit.
        Shape? shape = member.CustomConverter is null ? ShapeOf(member.PropertyType, element) : new Shape.Size();
        return shape is null ? null : new Field(NameOf(member), shape, description) { Member = member.Name };
    }

    private static Shape? ShapeOf(Type declared, Block? element)
    {
        Type type = Nullable.GetUnderlyingType(declared) ?? declared;
        if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ImmutableArray<>))
        {
            return (element ?? ShapeOf(type.GenericTypeArguments[0], element: null)) is { } item ? new Shape.List(item) : null;
        }

        return type == typeof(string) || type == typeof(DateTimeOffset) ? new Shape.Text()
            : type == typeof(int) || type == typeof(long) ? new Shape.Number()
            : type == typeof(bool) ? new Shape.Flag()
            : type == typeof(ImmutableSortedDictionary<string, string>) ? new Shape.Map(new Shape.Text())
            : null;
    }
}
