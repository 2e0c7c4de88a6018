using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Asks the node of a VM whether its guest answers a ping. False also if there is no such VM, or if its node does not answer.</summary>
internal delegate Task<bool> GuestPing(string vm, CancellationToken token);

/// <summary>Delays the starts of one VM as its <see cref="StartOrder"/> says.</summary>
internal sealed class StartDelay(LocalVm local, GuestPing ping, TimeProvider time)
{
    private long? _since;
    private bool _isOver;

    /// <summary>Whether the VM may start now. It stays true until <see cref="Reset"/>, so that the repetition of a failed start does not wait.</summary>
    public async Task<bool> IsOverAsync(StartOrder? order, CancellationToken token)
    {
        if (!_isOver && order is not null && !await ping(order.Vm, token))
        {
            if (time.GetElapsedTime(_since ??= time.GetTimestamp()).TotalSeconds < order.Seconds)
            {
                string reason = $"it waits until VM '{order.Vm}' answers, for at most {order.Seconds} s";
                local.Report(s => s with { State = VmState.Starting, Reason = reason, IsDelayed = true });
                return false;
            }

            local.Event(EventTypes.VmStartsAnyway, $" starts although VM {order.Vm} has not answered for {order.Seconds} s");
        }

        Reset();
        _isOver = true;
        return true;
    }

    /// <summary>Lets the next start wait again.</summary>
    public void Reset()
    {
        if (_since is not null)
        {
            local.Report(s => s with { IsDelayed = false });
        }

        (_since, _isOver) = (null, false);
    }
}
