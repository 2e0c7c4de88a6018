using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>One line of <c>kctl events -o json</c>.</summary>
/// <param name="Sequence">Strictly increasing number on the reporting node.</param>
/// <param name="Time">Wall-clock time of the reporting node, RFC 3339 with microseconds.</param>
/// <param name="Node">The node that the event is about.</param>
/// <param name="Reporter">The node that observed the event.</param>
/// <param name="Details">
/// If a request has caused the event: <c>user</c>, <c>userNode</c> (where the client ran), <c>via</c> (<c>kctl</c>, <c>page</c> or <c>api</c>), and after
/// <c>sudo</c> also <c>login</c>. The message does not repeat them.
/// </param>
public sealed record EventInfo(
    long Sequence,
    DateTimeOffset Time,
    string Type,
    string? Node,
    string Reporter,
    string? Network,
    string Message,
    ImmutableSortedDictionary<string, string> Details);

/// <param name="Events">The latest events, oldest first.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record EventReport(ImmutableArray<EventInfo> Events, ImmutableArray<string> Missing);
