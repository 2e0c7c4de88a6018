using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>The rate limit and the pending probes of one guest that may claim floating addresses. Not thread-safe.</summary>
internal sealed class Claimant
{
    /// <summary>The largest number of floating addresses of one NIC.</summary>
    public const int AddressesMax = 32;

    /// <summary>How often a guest can claim addresses without waiting. Addresses that it announces together count once.</summary>
    public const int Burst = 10;

    /// <summary>After this time, a guest may claim once more.</summary>
    public static readonly TimeSpan Refill = TimeSpan.FromSeconds(5);

    /// <summary>How long a refused claim is reported. It is longer than the time between two probes.</summary>
    private static readonly TimeSpan _reported = TimeSpan.FromSeconds(30);

    private readonly Dictionary<IPAddress, TimeSpan> _probes = [];
    private TimeSpan _refilled;
    private int _cursor;
    private (IPAddress Address, TimeSpan At)? _delayed;
    private (IPAddress Address, TimeSpan At)? _surplus;

    /// <summary>When the next probe is due. Null if none is pending.</summary>
    public TimeSpan? NextProbe => _probes.Count == 0 ? null : _probes.Values.Min();

    private TimeSpan NextClaim => _refilled - ((Burst - 1) * Refill);

    public bool MayClaim(TimeSpan now) => now >= NextClaim;

    public void Claimed(TimeSpan now) => _refilled = (_refilled > now ? _refilled : now) + Refill;

    /// <summary>True if the guest has used more than half of its burst. Events about its claims would then displace all others.</summary>
    public bool IsFlapping(TimeSpan now) => _refilled - now > Burst / 2 * Refill;

    /// <summary>Asks the guest again when it may claim. A stored claim could be outdated by then.</summary>
    public void Delay(IPAddress address, TimeSpan now)
    {
        _delayed = (address, now);
        ProbeAt(address, NextClaim);
    }

    /// <summary>Notes an address for which the guest or its node has no free slot.</summary>
    public void Refuse(IPAddress address, TimeSpan now) => _surplus = (address, now);

    public void ProbeAt(IPAddress address, TimeSpan at)
    {
        if (_probes.Count < AddressesMax)
        {
            _probes.TryAdd(address, at);
        }
    }

    public IPAddress[] TakeProbes(TimeSpan now)
    {
        IPAddress[] due = [.. _probes.Where(p => p.Value <= now).Select(p => p.Key)];
        foreach (IPAddress address in due)
        {
            _probes.Remove(address);
        }

        return due;
    }

    /// <summary>Returns the next part of a list, so that a long one is probed over several rounds.</summary>
    public IPAddress[] NextOf(IPAddress[] candidates)
    {
        int first = _cursor < candidates.Length ? _cursor : 0;
        _cursor = Math.Min(first + AddressesMax, candidates.Length);
        return candidates[first.._cursor];
    }

    public IEnumerable<Finding> Findings(string nic, string network, TimeSpan now)
    {
        if (_delayed is { } delayed && now - delayed.At < _reported)
        {
            yield return Warning(
                $"'{nic}' claims the floating address {delayed.Address} again and again, so its claims are delayed; "
                + "if two guests have the address at once, their firewalls or firewall groups probably drop VRRP");
        }

        if (_surplus is { } surplus && now - surplus.At < _reported)
        {
            yield return Warning(
                $"the floating address {surplus.Address} of '{nic}' is not routed: a NIC has at most {AddressesMax}, and a node {FloatingFact.Slots}");
        }

        Finding Warning(string text) => FindingKinds.FloatingClaims.For(
            $"{network}/{nic}", $"network {network}: {text}", Remedy.ShowNetwork(network));
    }
}
