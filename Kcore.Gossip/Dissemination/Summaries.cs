using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Summaries of the local state, sent to a peer whose digests differ. A large set
/// is summarised by bucket sums, a small one by listing the head of every element.
/// </summary>
internal sealed class Summaries(MemberTable members, CatalogState catalog)
{
    /// <summary>Number of heads that fit into one datagram with its overhead.</summary>
    public const int HeadsPerDatagram = (WireLimits.PayloadBytes - 32) / (Frames.HeadBytes + Frames.SurfaceBytes);

    /// <summary>Sets up to this size are listed at once instead of being compared by bucket.</summary>
    private const int DirectHeads = 22;

    /// <summary>Adds the first frames of a comparison with a peer that has sent these digests.</summary>
    public void AddOpening(List<byte[]> frames, StateDigest theirs)
    {
        // The members come first, so that a new node knows them when it is asked to fetch the catalog over a stream.
        if (theirs.Members != members.Root)
        {
            if (members.Total <= DirectHeads)
            {
                frames.AddRange(MemberHeads(BucketSet.All, WireLimits.PayloadBytes));
            }
            else
            {
                AddSums(frames, DigestKind.Members, members.Buckets, members.Total);
            }
        }

        if (theirs.Catalog != catalog.Root)
        {
            if (catalog.Origins.Count <= DirectHeads)
            {
                frames.AddRange(Heads(BucketSet.All, WireLimits.PayloadBytes));
            }
            else
            {
                AddSums(frames, DigestKind.Catalog, catalog.Buckets, catalog.Origins.Count);
            }
        }
    }

    /// <summary>Returns the local bucket sums for the division that a peer has used.</summary>
    public ulong[] Sums(DigestKind kind, byte quarter) =>
        BucketSet.Sums(kind == DigestKind.Catalog ? catalog.Buckets : members.Buckets, quarter);

    public List<byte[]> Heads(BucketSet buckets, int budget) => ByBucket(
        buckets,
        catalog.Origins.Where(o => o.IsKnown && buckets.Contains(o.Origin)).Select(catalog.HeadOf),
        h => h.Origin,
        h => h.Bytes,
        budget,
        Frames.Heads);

    public List<byte[]> MemberHeads(BucketSet buckets, int budget) => ByBucket(
        buckets,
        members.All.Where(m => buckets.Contains(m.Id)).Select(m => new MemberDigest(m.Id, m.Epoch, m.BootNonce, m.Incarnation, m.Status)),
        m => m.Id,
        _ => Frames.HeadBytes,
        budget,
        Frames.MemberHeads);

    private static void AddSums(List<byte[]> frames, DigestKind kind, ReadOnlySpan<ulong> finest, int count)
    {
        if (count < BucketSet.ManyIds)
        {
            frames.Add(Frames.Buckets(kind, BucketSet.Sums(finest, 0), 0));
            return;
        }

        for (byte quarter = 1; quarter <= BucketSet.Most / BucketSet.Few; quarter++)
        {
            frames.Add(Frames.Buckets(kind, BucketSet.Sums(finest, quarter), quarter));
        }
    }

    /// <summary>
    /// Creates frames that list whole buckets. A receiver assumes that this node does not know an element that is missing from a
    /// listed bucket, so buckets are never split. A bucket larger than the budget gets its own frame, which only a stream can carry.
    /// </summary>
    private static List<byte[]> ByBucket<T>(BucketSet buckets, IEnumerable<T> items, Func<T, NodeId> id, Func<T, int> size, int budget, Func<BucketSet, IReadOnlyCollection<T>, byte[]> frame)
    {
        ILookup<int, T> lookup = items.ToLookup(i => buckets.IndexOf(id(i)));
        List<byte[]> frames = [];
        List<T> list = [];
        int left = budget - 32;
        ulong listed = 0;
        for (int bucket = 0; bucket < BucketSet.Few; bucket++)
        {
            if ((buckets.Bits >> bucket & 1) == 0)
            {
                continue;
            }

            List<T> content = [.. lookup[bucket]];
            int bytes = content.Sum(size);
            if (listed != 0 && bytes > left)
            {
                frames.Add(frame(buckets with { Bits = listed }, list));
                list = [];
                listed = 0;
                left = budget - 32;
            }

            list.AddRange(content);
            left -= bytes;
            listed |= 1UL << bucket;
        }

        if (listed != 0)
        {
            frames.Add(frame(buckets with { Bits = listed }, list));
        }

        return frames;
    }
}
