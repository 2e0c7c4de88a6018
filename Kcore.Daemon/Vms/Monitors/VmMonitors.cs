using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Connects to running hypervisors.</summary>
internal static class VmMonitors
{
    /// <summary>How long a hypervisor may take to accept a connection or to answer a command.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <param name="socketPath">
    /// For QEMU, the path of <see cref="Files.VmSockets.Control"/> or <see cref="Files.VmSockets.Power"/>. Each accepts one client at a time.
    /// </param>
    /// <exception cref="IOException">No process listens on the socket, or it does not answer within <see cref="Timeout"/>.</exception>
    public static async Task<IVmMonitor> ConnectAsync(HypervisorKind kind, string socketPath, TimeProvider time, CancellationToken token) =>
        kind == HypervisorKind.CloudHypervisor
            ? await CloudHypervisorMonitor.ConnectAsync(socketPath, time, token)
            : await QmpMonitor.ConnectAsync(socketPath, time, token);

    /// <summary>Runs a call with the time limit <see cref="Timeout"/>. A time-out becomes an <see cref="IOException"/>.</summary>
    internal static async Task<T> WithinAsync<T>(Func<CancellationToken, Task<T>> call, string what, TimeProvider time, CancellationToken token)
    {
        using var limit = new TimeLimit(Timeout, time, token);
        try
        {
            return await call(limit.Token);
        }
        catch (OperationCanceledException e) when (!token.IsCancellationRequested)
        {
            throw new IOException($"{what}: no answer within {Timeout.TotalSeconds:0} s", e);
        }
    }
}
