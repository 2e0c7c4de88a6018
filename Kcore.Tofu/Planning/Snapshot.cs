using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Planning;

/// <summary>
/// What tofu stores about a resource. The daemon rewrites many values, such as firewall rules, times of day and user data. A comparison of its answer
/// with the state would show them as changes forever. So the provider compares the answer with the previous one, and needs no copy of these rules. Pure.
/// </summary>
/// <param name="State">The attributes, in the spelling of the configuration. Null if the object does not exist.</param>
/// <param name="Baseline">The same attributes as the daemon reported them. tofu stores them as the private data of the resource.</param>
internal sealed record Snapshot(Value State, Value Baseline)
{
    public static Snapshot None { get; } = Of(Value.Null);

    /// <summary>For an object that has no earlier state.</summary>
    public static Snapshot Of(Value observed) => new(observed, observed);

    /// <summary>Takes the attributes that have changed in the cluster.</summary>
    /// <param name="observed">Null if the object was deleted.</param>
    public Snapshot Refreshed(Block schema, Value observed) => observed.IsNull ? None : new(Merged(schema, State, Baseline, observed), observed);

    /// <summary>
    /// Returns the result of an apply. tofu demands that it has all known values of the plan. Attributes that the plan did not change keep their
    /// baseline, so that the next refresh finds changes that others have made since the plan.
    /// </summary>
    public Snapshot Applied(Block schema, Value planned, Value observed) => new(
        Resolved(schema, planned, observed),
        schema.Build(field => State.IsNull || field.Changes(State, planned) ? observed[field.Name] : Baseline[field.Name]));

    private static Value Merged(Block block, Value state, Value baseline, Value observed) => state.IsNull ? observed : block.Build(field =>
    {
        (Value stored, Value before, Value now) = (state[field.Name], baseline[field.Name], observed[field.Name]);
        if (!field.IsRefreshed || now.Equals(before) || field.Equates(stored, now))
        {
            return stored;
        }

        return now is Value.List && field.Element is { } element
            ? Value.ListOf(element.Pair(now, stored).Zip(element.Pair(now, before), (s, b) => Merged(element, s.Partner, b.Partner, s.Element)))
            : now;
    });

    private static Value Resolved(Block block, Value planned, Value observed) => block.Build(field => planned[field.Name] switch
    {
        { IsUnknown: true } => observed[field.Name],
        Value.List list when field.Element is { } element =>
            Value.ListOf(element.Pair(list, observed[field.Name]).Select(pair => Resolved(element, pair.Element, pair.Partner))),
        var known => known,
    });
}
