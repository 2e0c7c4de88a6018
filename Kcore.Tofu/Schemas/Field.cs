namespace Kcore.Tofu.Schemas;

/// <summary>Where the value of an attribute comes from if the configuration has none.</summary>
internal enum Source
{
    /// <summary>The attribute has its <see cref="Field.Default"/>, also in an existing object.</summary>
    Default,

    /// <summary>The daemon chooses the value for a new object. An existing object keeps its value.</summary>
    Chosen,

    /// <summary>A new object has no value. An existing object keeps its value.</summary>
    Kept,

    /// <summary>The configuration must have a value.</summary>
    Required,

    /// <summary>The configuration cannot have a value.</summary>
    ReadOnly,
}

/// <summary>A condition on the change of a resource, given its prior and its planned state.</summary>
internal delegate bool ChangeTest(Value prior, Value planned);

/// <summary>The schema of an attribute, with the rules for planning it. The methods return a copy with one more rule.</summary>
internal sealed record Field(string Name, Shape Shape, string Description)
{
    /// <summary>The name in the JSON of the API. Null if the contract has no such member.</summary>
    public string? Member { get; init; }

    public Source Source { get; private init; }

    /// <summary>Computes the default from the other attributes of the object.</summary>
    public Func<Value, Value> Default { get; private init; } = _ => Shape.Empty;

    /// <summary>Derives the value that the daemon will choose from the configuration, as far as that is possible.</summary>
    public Func<Value, Value> Prediction { get; private init; } = _ => Value.Unknown;

    /// <summary>Whether the daemon has further spellings of a value than <see cref="Spelling"/> knows.</summary>
    public bool IsRewritten { get; private init; }

    public bool IsSensitive { get; private init; }

    /// <summary>If false, the state keeps the value of the last apply or import.</summary>
    public bool IsRefreshed { get; private init; } = true;

    /// <summary>If false, the order of a list has no meaning.</summary>
    public bool IsOrdered { get; private init; } = true;

    /// <summary>Maps all spellings of a text to the same one.</summary>
    public Func<string, string> Spelling { get; private init; } = text => text;

    /// <summary>Whether a change of the attribute needs a new object. Null means never.</summary>
    public ChangeTest? ForcesReplacement { get; private init; }

    /// <summary>Whether a change of other attributes makes this one unknown. Null means never.</summary>
    public ChangeTest? BecomesUnknown { get; private init; }

    /// <summary>Returns what is wrong with a configured value, as the end of a sentence, or null. Only for mistakes that the daemon would accept.</summary>
    /// <remarks>The second argument is the object that has the attribute.</remarks>
    public Func<Value, Value, string?> Fault { get; private init; } = (_, _) => null;

    /// <summary>Null unless the attribute is a list of objects.</summary>
    public Block? Element => (Shape as Shape.List)?.Element as Block;

    public Field Required() => this with { Source = Source.Required };

    public Field Chosen() => this with { Source = Source.Chosen };

    public Field Kept() => this with { Source = Source.Kept };

    public Field ReadOnly(ChangeTest? becomesUnknown = null) => this with { Source = Source.ReadOnly, BecomesUnknown = becomesUnknown };

    public Field Or(Value value) => this with { Default = _ => value };

    /// <summary>Derives the default from another attribute.</summary>
    public Field Or(string other, Func<Value, Value> derive) =>
        this with { Default = all => all[other].IsUnknown ? Value.Unknown : derive(all[other]) };

    public Field Predicted(Func<Value, Value> prediction) => this with { Prediction = prediction };

    public Field Rewritten() => this with { IsRewritten = true };

    public Field Sensitive() => this with { IsSensitive = true };

    public Field NotRefreshed() => this with { IsRefreshed = false };

    public Field Unordered() => this with { IsOrdered = false };

    public Field Spelled(Func<string, string> spelling) => this with { Spelling = spelling };

    public Field IgnoringCase() => Spelled(text => text.ToLowerInvariant());

    public Field Replacing(ChangeTest? condition = null) => this with { ForcesReplacement = condition ?? ((_, _) => true) };

    public Field Checked(Func<Value, string?> fault) => Checked((value, _) => fault(value));

    public Field Checked(Func<Value, Value, string?> fault) => this with { Fault = fault };

    /// <summary>Refuses an empty list, which the daemon would treat as a missing one.</summary>
    public Field NotEmpty() => Checked(value => value is Value.List { Items.IsEmpty: true } ? "has no entries: add one, or remove the attribute" : null);
}
