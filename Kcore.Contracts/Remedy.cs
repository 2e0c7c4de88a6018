using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Kcore.Contracts;

/// <summary>Something that helps. A client prints the command, or draws a button that calls the operation.</summary>
/// <param name="Command">One complete command that can be pasted into a shell.</param>
public sealed partial record Remedy(string Command)
{
    /// <summary>The text of the button. Null if no operation of the API does what the command does.</summary>
    public string? Label { get; init; }

    /// <summary>The <c>operationId</c> in the OpenAPI description.</summary>
    public string? Operation { get; init; }

    /// <summary>The values for the path and the query of the operation, by name. For <c>restoreBackup</c>, also its VM.</summary>
    public ImmutableSortedDictionary<string, string>? Arguments { get; init; }

    /// <summary>The body of the request as JSON text. Null if the operation takes none.</summary>
    public string? Body { get; init; }

    /// <summary>True if the command creates an object, or is a line of a manifest. A declarative client omits it.</summary>
    public bool? Declares { get; init; }

    /// <summary>What must be true before the user runs a command that cannot be undone. Null for all other commands.</summary>
    public string? Condition { get => field ?? IrreversibleStep.Of(Command)?.Condition; init; }

    /// <summary>The command does the same on every node. Any other must run on the node that has the problem.</summary>
    [JsonIgnore]
    public bool RunsAnywhere { get; init; }

    private string Conditional => $"{Condition} (cannot be undone): {Command}";

    /// <summary>A command without a button.</summary>
    public static Remedy Run(string command) => new(command);

    /// <summary>A command that creates an object, or a line of a manifest.</summary>
    public static Remedy Declare(string text) => new(text) { Declares = true };

    public Remedy Anywhere() => this with { RunsAnywhere = true };

    public bool Equals(Remedy? other) => Command == other?.Command && Operation == other.Operation;

    public override int GetHashCode() => StringComparer.Ordinal.GetHashCode(Command);

    /// <summary>Returns the last line of a report. A command that cannot be undone gets its condition instead of the label.</summary>
    public string Line(string label = "Next") => Condition is null ? $"{label}: {Command}" : $"If {Conditional}";

    /// <summary>Returns the command for use within a line, after its condition if it has one.</summary>
    public override string ToString() => Condition is null ? Command : $"if {Conditional}";

    /// <summary>Quotes each value.</summary>
    private static Remedy Kctl(FormattableString words) => new("kctl " + string.Format(
        CultureInfo.InvariantCulture, words.Format, [.. words.GetArguments().Select(value => ShellWord.Of($"{value}"))]));

    private Remedy Button(string label, string operation, params (string Name, string Value)[] arguments) => this with
    {
        Label = label,
        Operation = operation,
        Arguments = arguments.ToImmutableSortedDictionary(a => a.Name, a => a.Value, StringComparer.Ordinal),
    };

    private Remedy Sending(params (string Name, JsonNode? Value)[] body) =>
        this with { Body = new JsonObject(body.Select(member => KeyValuePair.Create(member.Name, member.Value))).ToJsonString() };
}
