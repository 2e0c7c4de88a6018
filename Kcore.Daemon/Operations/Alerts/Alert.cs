using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>A receiver of findings, as the catalog stores it.</summary>
/// <param name="Id">Differs from that of a deleted alert with the same name.</param>
/// <param name="Home">Name of the node that has delivered the test message.</param>
internal sealed record Alert(string Id, CreateAlertRequest Spec, string Home)
{
    /// <summary>The key of the finding that the receiver accepts no messages.</summary>
    public FindingKey Undeliverable() => FindingKinds.AlertUndeliverable.KeyOf(Spec.Name);
}

/// <summary>One occurrence of a problem, and what the receiver of one alert knows of it.</summary>
/// <param name="Alert">The id of the alert.</param>
internal sealed record Incident(string Id, string Alert, FindingInfo Finding, DateTimeOffset Began)
{
    public DateTimeOffset? Ended { get; init; }

    public Delivered Delivered { get; init; }

    /// <summary>That of the <see cref="FindingGroup"/>. Null from versions that have an incident for each single finding.</summary>
    public string? Title { get; init; }

    /// <summary>The <see cref="FindingMarks"/> of the findings that the messages have told of.</summary>
    public string? Parts { get; init; }

    /// <summary>The first of <see cref="FindingSummary.Objects"/>.</summary>
    public ImmutableArray<string>? Objects { get; init; }

    /// <summary>Further lines for the messages before the end.</summary>
    public string? Details { get; init; }

    /// <summary>The number of VMs in each state. <see cref="Finding"/> may lack some of them.</summary>
    public ImmutableSortedDictionary<string, int>? States { get; init; }

    /// <summary>Counts the changes that the receiver should learn of.</summary>
    public int Revision { get; init; }

    /// <summary>When the last of these changes was found.</summary>
    public DateTimeOffset? Revised { get; init; }

    /// <summary>The revision that the receiver has got.</summary>
    public int Told { get; init; }

    /// <summary>The same problem had ended shortly before.</summary>
    public bool IsRecurring { get; init; }

    /// <summary>The sender saw less than half of the nodes, so the cause may have been its own link.</summary>
    public bool IsFromMinority { get; init; }

    /// <summary>True if the dead node of the problem has not returned, but was removed.</summary>
    public bool? IsRemoved { get; init; }

    /// <summary>Number of messages that are not delivered yet.</summary>
    [JsonIgnore]
    public int Waiting => (Ended is null ? Delivered.Beginning : Delivered.End) - Delivered + (HasUpdate ? 1 : 0);

    /// <summary>The end makes an update unnecessary.</summary>
    [JsonIgnore]
    public bool HasUpdate => this is { Delivered: Delivered.Beginning, Ended: null } && Revision > Told;

    /// <summary>Returns the incident after the receiver has accepted the message for an earlier state of it.</summary>
    public Incident After(Incident sent)
    {
        Delivered delivered = sent.HasUpdate ? Delivered : sent.Delivered + 1;
        return this with { Delivered = Finding.Nature == FindingInfos.Event && Ended is not null ? Delivered.End : delivered, Told = sent.Revision };
    }
}

/// <summary>The last message of an incident that the receiver has accepted. The numbers are stored.</summary>
internal enum Delivered
{
    Nothing = 0,
    Beginning = 1,
    End = 2,
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Alert))]
[JsonSerializable(typeof(Incident))]
[JsonSerializable(typeof(AlertMessage))]
internal sealed partial class AlertJson : JsonSerializerContext;
