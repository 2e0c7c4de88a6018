using System.Collections.Immutable;

namespace Kcore.Tofu.Schemas;

/// <summary>A value of a configuration, a plan or a state. Values with the same content are equal.</summary>
internal abstract record Value
{
    private Value()
    {
    }

    public static Value Null { get; } = new Marker("null");

    /// <summary>Stands in a plan for a value that only the apply determines.</summary>
    public static Value Unknown { get; } = new Marker("unknown");

    public bool IsNull => ReferenceEquals(this, Null);

    public bool IsUnknown => ReferenceEquals(this, Unknown);

    /// <summary>Whether no part of the value is unknown.</summary>
    public bool IsKnown => !IsUnknown && (this is Map map ? map.Entries.Values : Items).All(part => part.IsKnown);

    /// <summary>Null unless the value is a text.</summary>
    public string? AsText => (this as Text)?.Content;

    /// <summary>Empty unless the value is a list.</summary>
    public ImmutableArray<Value> Items => this is List list ? list.Elements : [];

    /// <summary>Returns an attribute of an object. The attributes of null are null, and those of an unknown object are unknown.</summary>
    public Value this[string name] => this is Map map ? map.Entries.GetValueOrDefault(name, Null) : IsUnknown ? Unknown : Null;

    public static implicit operator Value(string? text) => text is null ? Null : new Text(text);

    public static implicit operator Value(long number) => new Number(number);

    public static implicit operator Value(bool flag) => new Flag(flag);

    public static Value ListOf(IEnumerable<Value> items) => new List([.. items]);

    /// <summary>If a key occurs twice, the last value counts.</summary>
    public static Value MapOf(IEnumerable<(string Key, Value Value)> entries) => new Map(
        ImmutableSortedDictionary.Create<string, Value>(StringComparer.Ordinal).SetItems(entries.Select(e => KeyValuePair.Create(e.Key, e.Value))));

    /// <summary>Returns this object with another value for one attribute.</summary>
    public Value With(string name, Value value) => this is Map map ? new Map(map.Entries.SetItem(name, value)) : MapOf([(name, value)]);

    public sealed record Text(string Content) : Value
    {
        public override string ToString() => $"\"{Content}\"";
    }

    /// <summary>Kcore has no attribute that takes a fraction.</summary>
    public sealed record Number(long Content) : Value
    {
        public override string ToString() => $"{Content}";
    }

    public sealed record Flag(bool Content) : Value
    {
        public override string ToString() => Content ? "true" : "false";
    }

    public sealed record List(ImmutableArray<Value> Elements) : Value
    {
        public bool Equals(List? other) => other is not null && Elements.SequenceEqual(other.Elements);

        public override int GetHashCode() => Elements.Length;

        public override string ToString() => $"[{string.Join(", ", Elements)}]";
    }

    /// <summary>A map, or an object with its attributes.</summary>
    public sealed record Map(ImmutableSortedDictionary<string, Value> Entries) : Value
    {
        public bool Equals(Map? other) => other is not null && Entries.Count == other.Entries.Count
            && Entries.All(entry => entry.Value.Equals(other.Entries.GetValueOrDefault(entry.Key)));

        public override int GetHashCode() => Entries.Count;

        public override string ToString() => $"{{{string.Join(", ", Entries.Select(entry => $"{entry.Key} = {entry.Value}"))}}}";
    }

    private sealed record Marker(string Word) : Value
    {
        public override string ToString() => Word;
    }
}
