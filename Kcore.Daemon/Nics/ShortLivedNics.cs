using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Ends the NICs of containers and other short-lived guests without help from the program that attached them. If the network namespace or the device
/// of such a guest is gone, for example after a power failure, its NIC is released. After a rest, its address is available for other guests.
/// </summary>
/// <param name="isThere">Whether the namespace or the device of a NIC exists.</param>
internal sealed class ShortLivedNics(Func<AttachmentRecord, bool> isThere)
{
    /// <summary>Interval at which the guests are checked. A NIC is released if its guest is missing twice in a row.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(10);

    private readonly HoldingSince<AttachmentId> _resting = new();
    private HashSet<AttachmentRecord> _missing = [];
    private HashSet<AttachmentRecord> _ended = [];
    private TimeSpan? _lookedAt;

    /// <summary>True if the rest of an address will end.</summary>
    public bool IsWaiting => !_resting.IsEmpty;

    /// <summary>Returns the changed records.</summary>
    /// <param name="now">Monotonic time.</param>
    public IReadOnlyList<AttachmentRecord> Due(AttachmentSet set, TimeSpan now)
    {
        AttachmentRecord[] all = [.. set.Watched.Where(r => r.Rest is not null)];
        AttachmentRecord[] resting = [.. all.Where(r => r.IsResting)];
        _resting.Update(resting.Select(r => r.Id), now);
        if (_lookedAt is null || now - _lookedAt >= PollInterval)
        {
            _lookedAt = now;
            HashSet<AttachmentRecord> missing = [.. all.Where(r => !r.Releasing && (r.Netns ?? r.Port) is not null && !isThere(r))];
            _ended = [.. missing.Where(_missing.Contains)];
            _missing = missing;
        }

        return
        [
            .. resting.Where(r => _resting.IsFor(r.Id, r.Rest!.Value, now)).Select(r => r with { HasRested = true }),
            .. all.Where(_ended.Contains).Select(r => r with { Releasing = true }),
        ];
    }
}
