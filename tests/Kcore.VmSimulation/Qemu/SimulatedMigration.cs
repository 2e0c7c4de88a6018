using Kcore.Daemon.Reconciliation;
using System.Text.Json.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Qemu;

/// <summary>The transfer of a guest between two <see cref="SimulatedQemu"/>. Its id and its UEFI variables are sent twice: as passes and last part.</summary>
internal sealed class SimulatedMigration(SimulatedQemu qemu)
{
    private string? _status;
    private string _stateBefore = "";
    private PipeEnd? _target;

    public object Describe() =>
        new { Status = _status, Ram = _status == "active" ? new { DirtySyncCount = 1, Transferred = 1, Remaining = 1, Total = 2 } : null };

    public async Task ExecuteAsync(string command, JsonNode arguments)
    {
        string Socket() => ((string)arguments["uri"]!)["unix:".Length..];
        switch (command)
        {
            case "migrate":
                _target = (PipeEnd)await qemu.Process.ConnectAsync(Socket(), CancellationToken.None);
                qemu.Process.Spawn(() => SendAsync(_target));
                break;
            case "migrate-continue":
                Advance(_status != "pre-switchover" ? throw new IOException("Migration not in expected state") : TrySend() ? "completed" : "failed");
                break;
            case "migrate_cancel" when _status is "active" or "pre-switchover":
                Advance("cancelled");
                break;
            case "migrate-incoming":
                qemu.Process.Serve(Socket(), ReceiveAsync);
                break;
        }
    }

    private async Task SendAsync(PipeEnd target)
    {
        Advance("active");
        await Task.Delay(qemu.Process.Scheduler.Between(0.02, 3), qemu.Process);
        using Turn turn = await qemu.Blocks.DrainAsync();
        if (_target == target)
        {
            (_stateBefore, qemu.State) = (qemu.State, "finish-migrate");
            bool isFlushed = await qemu.Blocks.TryFlushAsync();
            if (_target == target)
            {
                Advance(isFlushed && TrySend() ? "pre-switchover" : "failed");
            }
        }
    }

    private async Task ReceiveAsync(Stream source)
    {
        byte[] both = new byte[4 * sizeof(long)];
        if (await source.ReadAtLeastAsync(both, both.Length, throwOnEndOfStream: false) < both.Length || !TryStore(BitConverter.ToInt64(both.AsSpan(^8))))
        {
            qemu.Process.Exit(1);
            return;
        }

        (qemu.Guest.Id, qemu.State) = (BitConverter.ToInt64(both), "paused");
        Advance("completed");
    }

    private bool TryStore(long variables)
    {
        try
        {
            if (variables > 0)
            {
                qemu.Variables = variables;
            }

            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private bool TrySend()
    {
        _target!.Write(_target.IsClosed ? [] : [.. BitConverter.GetBytes(qemu.Guest.Id), .. BitConverter.GetBytes(qemu.Variables)]);
        return !_target.IsClosed;
    }

    private void Advance(string status)
    {
        _status = status;
        if (status is not ("active" or "pre-switchover"))
        {
            _target?.Dispose();
            _target = null;
            if (qemu.State == "finish-migrate")
            {
                qemu.State = status == "completed" ? "postmigrate" : _stateBefore;
            }
        }

        qemu.Notify("MIGRATION");
    }
}
