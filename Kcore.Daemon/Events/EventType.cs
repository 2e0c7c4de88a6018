using System.Runtime.CompilerServices;

namespace Kcore.Daemon.Events;

/// <summary>A type of event. <see cref="EventTypes"/> has all of them.</summary>
/// <param name="Topic">The heading under which the manual lists it.</param>
/// <param name="Meaning">The text for the manual: Markdown without a final period. Links start from <c>docs/reference</c>.</param>
/// <param name="Name">The type that events store and show. It is the name of the declaring field.</param>
internal sealed record EventType(string Topic, string Meaning, [CallerMemberName] string Name = "");
