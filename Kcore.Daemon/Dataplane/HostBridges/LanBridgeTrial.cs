using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Why the address is back on its card.</summary>
/// <param name="IsFinal">False if the next attempt can succeed without the user.</param>
internal sealed record TrialFailure(string Cause, bool IsFinal);

/// <summary>Moves the address of the host to a bridge, and leaves it there only if the host has and reaches what it did before.</summary>
internal sealed partial class LanBridgeTrial(
    HostBridgeMover mover, HostBridgeScript script, ReachProbe probe, BridgeReturnCheck returns, TimeProvider time, ILogger logger)
{
    /// <summary>After this time, the host goes back without the daemon. The checks take about 45 s at most.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    /// <summary>While a host boots, other programs change its network too. So one difference does not cut off its guests.</summary>
    private const int ProvenAttempts = 3;

    /// <summary>Covers three router solicitations (RFC 4861, 6.3.7).</summary>
    private const int Comparisons = 15;

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, int> _failures = new(StringComparer.Ordinal);

    /// <summary>Returns null if the address is on the bridge. After a failure, the bridge still exists.</summary>
    /// <param name="nodes">The addresses of the other live nodes.</param>
    /// <param name="confirmWithin">If set, the trial lasts this much longer, until <see cref="HostBridgeScript.KeepAsync"/>.</param>
    public async Task<TrialFailure?> RunAsync(LanBridge to, IEnumerable<IPAddress> nodes, TimeSpan? confirmWithin, CancellationToken token)
    {
        HostNetworking? before = null;
        string? cause;
        bool isInterrupted = false;
        try
        {
            Reach reach = await probe.BeforeAsync(to.Card, nodes, token);
            before = await script.ShowAsync(to.Bridge, to.Card, to.Card, token);
            cause = await mover.MoveAsync(to.Bridge, to.Card, to.Iaid, Limit + confirmWithin.GetValueOrDefault(), token);
            if (cause is null)
            {
                cause = await CheckAsync(to, reach, before, token)
                    ?? (confirmWithin is null ? await script.KeepAsync(to.Bridge, to.Card, token) : null);
                isInterrupted = script.IsReleased(to.Bridge);
            }
        }
        catch (Exception e) when (e is DataplaneException or IOException or UnauthorizedAccessException)
        {
            cause = e.Message;
        }

        _failures.TryRemove(to.Bridge, out int failures);
        if (isInterrupted || cause is null)
        {
            return isInterrupted ? new TrialFailure($"ifup or ifdown changed {to.Card} meanwhile", IsFinal: false) : null;
        }

        Log.MovesBack(logger, to.Card, to.Bridge, cause);
        await script.ReleaseAsync(to.Bridge, to.Card, token);
        if (before is not null)
        {
            returns.Expect(to.Bridge, to.Card, before);
        }

        bool isRepeated = to.IsProven && ++failures < ProvenAttempts;
        _failures[to.Bridge] = isRepeated ? failures : 0;
        return new TrialFailure(cause, IsFinal: !isRepeated);
    }

    private async Task<string?> CheckAsync(LanBridge to, Reach reach, HostNetworking before, CancellationToken token)
    {
        // A proven bridge does not wait for the DHCP server, which may still be booting after a power failure.
        string? loss = script.IsReleased(to.Bridge) ? null : await probe.LossAsync(to.Bridge, reach, token)
            ?? (to.IsProven ? null : await script.AwaitLeaseAsync(to.Bridge, to.Card, token));
        for (int round = 1; loss is null && !script.IsReleased(to.Bridge); round++)
        {
            string? difference = (await script.ShowAsync(to.Bridge, to.Card, to.Bridge, token)).DifferenceFrom(before, to.IsProven);
            if (difference is null || round == Comparisons)
            {
                return difference;
            }

            await Task.Delay(Pause, time, token);
        }

        return loss;
    }

    private static partial class Log
    {
        [LoggerMessage(5302, LogLevel.Warning, "The address of {Card} moves back from {Bridge}, because {Cause}")]
        public static partial void MovesBack(ILogger logger, string card, string bridge, string cause);
    }
}
