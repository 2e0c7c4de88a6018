using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Planning;

/// <summary>Decides whether two values of an attribute mean the same, such as <c>4G</c> and <c>4096M</c>. Pure.</summary>
internal static class Equivalence
{
    /// <summary>An unknown value is equivalent to no other one.</summary>
    public static bool Equates(this Field field, Value one, Value other) =>
        one.IsKnown && Canonical(field, field.Shape, one).Equals(Canonical(field, field.Shape, other));

    /// <summary>Whether this attribute has another meaning in the second object.</summary>
    public static bool Changes(this Field field, Value prior, Value planned) => !field.Equates(prior[field.Name], planned[field.Name]);

    private static Value Canonical(Field field, Shape shape, Value value) => (shape, value) switch
    {
        (Shape.Size, Value.Text size) when ByteSize.Read(size.Content, bareUnit: 1).Bytes is { } bytes => new Value.Number(bytes),
        (Shape.Text, Value.Text text) => new Value.Text(field.Spelling(text.Content.Trim())),
        (Shape.List list, Value.List) => Value.ListOf(Arranged(field, value.Items.Select(item => Canonical(field, list.Element, item)))),
        (Block block, Value.Map) => block.Build(inner => Canonical(inner, inner.Shape, value[inner.Name])),
        _ => value,
    };

    private static IEnumerable<Value> Arranged(Field field, IEnumerable<Value> items) =>
        field.IsOrdered ? items : items.Distinct().OrderBy(item => item.ToString(), StringComparer.Ordinal);
}
