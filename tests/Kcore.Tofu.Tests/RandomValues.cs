using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Tests;

/// <summary>Creates values that match a schema.</summary>
/// <param name="hasUnknowns">Whether parts of the values can be unknown.</param>
internal sealed class RandomValues(int seed, bool hasUnknowns)
{
    private static readonly string[] Texts = ["", "a", "A", " a ", "b", "80:80", "80:80/tcp", "grüße 😀", "\"\\\n", new string('x', 300)];
    private static readonly string[] Sizes = ["1G", "1024M", "1073741824", "2G"];
    private static readonly long[] Numbers = [0, 1, -1, 127, 128, -33, 65_536, long.MaxValue, long.MinValue];

    private readonly Random _random = new(seed);

    public Value Object(Block block) => block.Build(field => Of(field.Shape));

    /// <summary>Returns an object as tofu passes it: with all required attributes, and without read-only ones.</summary>
    public Value Config(Block block) => block.Build(field =>
        field.Source == Source.ReadOnly || (field.Source != Source.Required && _random.Next(2) == 0) ? Value.Null
        : field.Element is { } element ? Value.ListOf(Several(() => Config(element)))
        : Present(field.Shape));

    private Value Of(Shape shape) => _random.Next(6) == 0 ? Value.Null : Present(shape);

    private Value Present(Shape shape) => hasUnknowns && _random.Next(8) == 0 ? Value.Unknown : shape switch
    {
        Shape.Size => new Value.Text(Any(Sizes)),
        Shape.Number => new Value.Number(Any(Numbers)),
        Shape.Flag => new Value.Flag(_random.Next(2) == 0),
        Shape.List list => Value.ListOf(Several(() => Present(list.Element))),
        Shape.Map map => Value.MapOf(Several(() => (Any(Texts), Present(map.Element)))),
        Block block => Object(block),
        _ => new Value.Text(Any(Texts)),
    };

    private T[] Several<T>(Func<T> create) => [.. Enumerable.Range(0, _random.Next(4)).Select(_ => create())];

    private T Any<T>(T[] choices) => choices[_random.Next(choices.Length)];
}
