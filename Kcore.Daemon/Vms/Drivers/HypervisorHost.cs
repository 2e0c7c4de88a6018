using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>Caches which hypervisors the host has. The cache expires after a while, because packages may be installed or removed.</summary>
internal sealed class HypervisorHost(ICapabilityProbe probe, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan _freshness = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _turn = new(1, 1);
    private HostCapabilities? _known;
    private long _knownSince;

    /// <exception cref="LateAnswerException">The host is too slow to answer, and nothing is known from earlier calls.</exception>
    public async Task<HostCapabilities> CapabilitiesAsync(CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);

        // Do not cache a missing QEMU, because the user may have installed it after an error message.
        if (_known is { Qemu: not null } known && time.GetElapsedTime(_knownSince) < _freshness)
        {
            return known;
        }

        try
        {
            _known = await probe.ReadAsync(token);
        }
        catch (LateAnswerException)
        {
            // A second attempt is often faster, because the first one has loaded the libraries of the program.
            _known = _known is { Qemu: not null } or { CloudHypervisor: not null } ? _known : await probe.ReadAsync(token);
        }

        _knownSince = time.GetTimestamp();
        return _known;
    }

    public void Dispose() => _turn.Dispose();
}
