using Kcore.Contracts;
using static Kcore.Daemon.Events.EventTypes;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>Events name their VM. This separates those of the latest VM with a name from those of earlier ones. Pure.</summary>
internal static class ReusedNames
{
    /// <summary>Returns when the previous VM gave up the name. The history of a deleted VM stays until another VM has its name.</summary>
    /// <param name="vm">Null selects no VM, so nothing is earlier.</param>
    /// <param name="events">Oldest first.</param>
    public static DateTimeOffset EndOfPrevious(string? vm, IEnumerable<EventInfo> events)
    {
        (DateTimeOffset lastEnd, DateTimeOffset endOfPrevious) = (DateTimeOffset.MinValue, DateTimeOffset.MinValue);
        foreach (EventInfo e in events.Where(e => vm is not null && e.Detail("vm") == vm))
        {
            switch (e.Type)
            {
                case nameof(VmDeleted) or nameof(VmRenamed):
                    lastEnd = e.Time;
                    break;
                case nameof(VmCreated) or nameof(VmStarted):
                    endOfPrevious = lastEnd;
                    break;
            }
        }

        return endOfPrevious;
    }
}
