using System.Collections.Concurrent;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>After the address has returned to its card, compares the host with its former state until both are equal.</summary>
internal sealed class BridgeReturnCheck(HostBridgeScript script, TimeProvider time, ILogger logger)
    : HostReconciler("the NIC that has left its bridge", time, logger)
{
    /// <summary>The DHCP server and the routers can need this long to answer on the card.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(5), ReportedFor = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<string, Expected> _cards = new(StringComparer.Ordinal);

    public override IEnumerable<Finding> Findings =>
    [
        .. base.Findings,
        .. _cards.Where(c => c.Value.Difference is not null).Select(c => FindingKinds.NicNotRestored.For(
            c.Key,
            $"after the address of the host moved back from {c.Value.Bridge} to {c.Key}, {c.Value.Difference}",
            Remedy.Run($"ip address show dev {c.Key}")).WithAdvice("restart the network of the host")),
    ];

    public void Expect(string bridge, string card, HostNetworking before) => _cards[card] = new Expected(bridge, before, Now);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        foreach ((string card, Expected expected) in _cards)
        {
            bool isOver = Now - expected.At > ReportedFor || HostBridgeMover.Find(card) is not { Master: null };
            HostNetworking? now = isOver ? null : await script.ShowAsync(expected.Bridge, card, card, token);
            if (now?.DifferenceFrom(expected.Before, mayGrow: false) is not { } difference)
            {
                _cards.TryRemove(KeyValuePair.Create(card, expected));
            }
            else if (Now - expected.At >= Grace)
            {
                _cards.TryUpdate(card, expected with { Difference = difference }, expected);
            }
        }

        read.Within(Recheck);
    }

    private sealed record Expected(string Bridge, HostNetworking Before, TimeSpan At, string? Difference = null);
}
