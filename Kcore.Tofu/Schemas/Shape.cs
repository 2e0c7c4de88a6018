namespace Kcore.Tofu.Schemas;

/// <summary>The type of a <see cref="Value"/>: a scalar, a list, a map or a <see cref="Block"/>.</summary>
internal abstract record Shape
{
    /// <summary>The default of an attribute that has no other one.</summary>
    public Value Empty => this switch
    {
        Flag => false,
        List => Value.ListOf([]),
        Map => Value.MapOf([]),
        _ => Value.Null,
    };

    public sealed record Text : Shape;

    /// <summary>A number of bytes as a text, so that it can have a unit as in a manifest. tofu converts a plain number.</summary>
    public sealed record Size : Shape;

    public sealed record Number : Shape;

    public sealed record Flag : Shape;

    public sealed record List(Shape Element) : Shape;

    public sealed record Map(Shape Element) : Shape;
}
