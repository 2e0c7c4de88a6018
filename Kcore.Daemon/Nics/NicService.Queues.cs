using Kcore.Daemon.Attachments;

namespace Kcore.Daemon.Nics;

internal sealed partial class NicService
{
    private static readonly TimeSpan QueuesTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns <see cref="AttachmentRecord.Queues"/> of a device of this node.</summary>
    public int QueuesOf(string device) => table.Current.Current.WithDevice(device)?.Queues ?? 1;

    /// <summary>
    /// Prepares a TAP device for a number of queues. Between one queue and several, the data plane replaces the device, so no program may have it open. The
    /// NIC is not ready until then, which can be after this method has returned.
    /// </summary>
    public async Task SetQueuesAsync(string device, int queues, CancellationToken token)
    {
        if (table.Current.Current.WithDevice(device) is { } nic
            && table.Change(nic.Id, now => now.Queues == queues ? null : now with { Queues = queues }) is { } changed)
        {
            await kernel.Status.WhenAsync(s => s.Of(changed) is not null, QueuesTimeout, time, token);
        }
    }
}
