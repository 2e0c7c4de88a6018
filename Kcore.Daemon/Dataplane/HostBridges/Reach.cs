using System.Collections.Immutable;
using System.Net;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>The best answer that a neighbour has given. Firewalls often drop echo requests, but not ARP.</summary>
internal enum Answer
{
    None,
    Arp,
    Echo,
}

/// <summary>What a host reaches through one device. Pure.</summary>
/// <param name="Gateway">The default gateway, if it is behind the device.</param>
/// <param name="Answers">The answers of the gateway and of other nodes.</param>
internal sealed record Reach(IPAddress? Gateway, ImmutableDictionary<IPAddress, Answer> Answers)
{
    /// <summary>Returns what the host has lost, or null. One other node is enough, because the others may fail or reboot at the same time.</summary>
    public string? LossSince(Reach before)
    {
        IPAddress[] nodes = [.. before.Answers.Where(a => a.Value != Answer.None && !a.Key.Equals(before.Gateway)).Select(a => a.Key)];
        return before.Gateway is { } gateway && !gateway.Equals(Gateway) ? $"the default route via {gateway} was missing"
            : before.Gateway is not null && IsLost(before.Gateway) ? $"the gateway {before.Gateway} did not answer"
            : nodes.Length > 0 && Array.TrueForAll(nodes, IsLost) ? "no other node answered"
            : null;

        bool IsLost(IPAddress address) => Answers.GetValueOrDefault(address) < before.Answers.GetValueOrDefault(address);
    }
}
