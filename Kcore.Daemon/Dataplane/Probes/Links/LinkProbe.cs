using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>A question on one link, or its answer on the same link. It is the nonce of a <see cref="Tunnels.PathMessage"/>.</summary>
/// <param name="Peer">The other node.</param>
/// <param name="Round">Counts up from a random number at each start, so recorded answers are useless.</param>
/// <param name="Failing">The number of links on which the asking node misses answers. A change makes the other node probe too.</param>
internal readonly record struct LinkProbe(NodeId Peer, IPNetwork Link, long Round, int Failing)
{
    /// <summary>The <see cref="LinkLoss.Percent"/> that the asking node has measured. The other node then leaves the link too.</summary>
    public int LossPercent { get; init; }

    /// <summary>Whether the device of the asking node is busy, which the other node cannot see if a switch is between them.</summary>
    public bool IsBusy { get; init; }

    /// <summary>
    /// Subnet (32 bits), zero (7), busy (1), loss (8), prefix length (8), failing links (8), round (64). Version 0.3.0 sends zeros as
    /// busy and loss, and ignores both.
    /// </summary>
    public UInt128 Nonce =>
        ((UInt128)Ipv4.ToNumber(Link.BaseAddress) << 96)
        | (IsBusy ? UInt128.One << 88 : UInt128.Zero)
        | ((UInt128)(byte)LossPercent << 80)
        | ((UInt128)(byte)Link.PrefixLength << 72)
        | ((UInt128)(byte)Failing << 64)
        | (ulong)Round;

    public static LinkProbe Of(NodeId peer, UInt128 nonce) => new(
        peer,
        Ipv4.Subnet(Ipv4.ToAddress((uint)(nonce >> 96)), Math.Min(32, (int)((nonce >> 72) & byte.MaxValue))),
        (long)(nonce & long.MaxValue),
        (int)((nonce >> 64) & byte.MaxValue))
    {
        LossPercent = Math.Min(100, (int)((nonce >> 80) & byte.MaxValue)),
        IsBusy = ((nonce >> 88) & 1) == 1,
    };
}
