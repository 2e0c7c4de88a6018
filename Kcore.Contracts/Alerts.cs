namespace Kcore.Contracts;

/// <summary>Asks the cluster to send each finding and its end to a receiver.</summary>
/// <param name="To">The URL of a webhook, or <c>mailto:</c> with addresses that are separated by commas.</param>
public sealed record CreateAlertRequest(string Name, string To)
{
    /// <summary>A URL that the cluster requests once a minute, so that its server notices the loss of all hosts.</summary>
    public string? Heartbeat { get; init; }

    /// <summary>The webhook gets plain text instead of JSON.</summary>
    public bool? Plain { get; init; }

    /// <summary>
    /// <c>slack</c>, <c>mattermost</c>, <c>discord</c>, <c>teams</c>, <c>google-chat</c>, <c>telegram</c>, <c>ntfy</c>, <c>gotify</c>, <c>json</c> or
    /// <c>text</c>. Null lets the URL select it.
    /// </summary>
    public string? Format { get; init; }
}

/// <summary>An alert. Its URLs are shown without user, path and query, because these often are secrets.</summary>
/// <param name="Sender">The node that sends the messages now.</param>
/// <param name="Open">Number of problems that have not ended.</param>
/// <param name="Waiting">Number of messages that the receiver has not accepted yet.</param>
public sealed record AlertSummary(string Name, string To, string? Heartbeat, string? Sender, int Open, int Waiting)
{
    /// <summary>As in the request, or <c>mail</c>.</summary>
    public string? Format { get; init; }

    /// <summary>Why the last message was not accepted, with the beginning of the answer. Only the sender knows it.</summary>
    public string? Failure { get; init; }
}
