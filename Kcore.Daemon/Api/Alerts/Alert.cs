using System.Text.Json.Serialization;
using Kcore.Contracts;

namespace Kcore.Daemon.Api.Alerts;

/// <summary>A receiver of findings, as the catalog stores it.</summary>
/// <param name="Id">Differs from that of a deleted alert with the same name.</param>
/// <param name="Home">Name of the node that has delivered the test message.</param>
internal sealed record Alert(string Id, CreateAlertRequest Spec, string Home)
{
    /// <summary>The first <see cref="Cluster.FeatureLevel"/> whose nodes send alerts.</summary>
    public const int Level = 13;

    /// <summary>Begins the text of the finding that the receiver accepts no messages.</summary>
    public string Undeliverable() => $"alert '{Spec.Name}' cannot be delivered";
}

/// <summary>One occurrence of a problem, and what the receiver of one alert knows of it.</summary>
/// <param name="Alert">The id of the alert.</param>
internal sealed record Incident(string Id, string Alert, FindingInfo Finding, DateTimeOffset Began)
{
    public DateTimeOffset? Ended { get; init; }

    public Delivered Delivered { get; init; }

    /// <summary>Further lines for the first message.</summary>
    public string? Details { get; init; }

    /// <summary>The same problem had ended shortly before.</summary>
    public bool IsRecurring { get; init; }

    /// <summary>The sender saw less than half of the nodes, so the cause may have been its own link.</summary>
    public bool IsFromMinority { get; init; }

    /// <summary>Number of messages that are not delivered yet.</summary>
    [JsonIgnore]
    public int Waiting => (Ended is null ? Delivered.Beginning : Delivered.End) - Delivered;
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
