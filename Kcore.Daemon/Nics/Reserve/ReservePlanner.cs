using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Nics.Reserve;

/// <summary>A step that maintains the emergency reserves of this node.</summary>
internal abstract record ReserveStep
{
    private ReserveStep()
    {
    }

    /// <summary>Asks the log to fill the reserve of a network and to list its addresses.</summary>
    public sealed record Ask(NetworkUid Network) : ReserveStep;

    /// <summary>Reports to the log that an address is no longer used, or never was.</summary>
    public sealed record Return(ReserveRow Row) : ReserveStep;

    /// <summary>Removes an address from the record, because the log already knows about its use.</summary>
    public sealed record Settle(ReserveRow Row) : ReserveStep;

    /// <summary>Marks the available addresses of a network as given up, so that they are returned.</summary>
    public sealed record GiveUp(NetworkUid Network) : ReserveStep;

    /// <summary>Applies a recovery of the cluster to the record.</summary>
    public sealed record Enter(uint Epoch) : ReserveStep;
}

/// <summary>Computes the steps that bring the reserves of this node to their required size. Pure.</summary>
internal static class ReservePlanner
{
    /// <param name="book">The current reserves.</param>
    /// <param name="wanted">
    /// Required number of addresses by network. A network that is missing here is unknown to this node; its reserve may still be needed.
    /// </param>
    /// <param name="attachments">The NICs of this node.</param>
    /// <param name="confirmed">
    /// Networks whose reserve the log has listed since this node started. Others must be requested once, because the local disk may be an old copy.
    /// </param>
    public static ImmutableArray<ReserveStep> Plan(
        ReserveRecord book, IReadOnlyDictionary<NetworkUid, int> wanted, AttachmentSet attachments, IReadOnlySet<NetworkUid> confirmed)
    {
        ImmutableArray<ReserveStep>.Builder steps = ImmutableArray.CreateBuilder<ReserveStep>();
        foreach (ReserveRow row in book.Rows.Values)
        {
            if (row.Use == ReserveUse.GivenUp)
            {
                steps.Add(new ReserveStep.Return(row));
            }
            else if (row.Use == ReserveUse.Used)
            {
                // An existing NIC reports its address to the log itself (NicLoop). After that report it has an ordinary lease.
                AttachmentRecord? nic = attachments.Records.GetValueOrDefault(row.Attachment);
                if (nic is null)
                {
                    steps.Add(new ReserveStep.Return(row));
                }
                else if (nic.Grant != row.GrantIndex)
                {
                    steps.Add(new ReserveStep.Settle(row));
                }
            }
        }

        IEnumerable<NetworkUid> lacking = wanted.Where(w => w.Value > 0 && (!confirmed.Contains(w.Key) || book.CountOf(w.Key) < w.Value)).Select(w => w.Key);
        IEnumerable<NetworkUid> unknown = book.Rows.Values.Where(r => r.Use == ReserveUse.Available && !wanted.ContainsKey(r.Network)).Select(r => r.Network);
        steps.AddRange(lacking.Concat(unknown).Distinct().Order().Select(n => new ReserveStep.Ask(n)));
        return steps.DrainToImmutable();
    }
}
