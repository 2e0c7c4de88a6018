using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms;

public sealed class LocalVmTests : IAsyncLifetime
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly LoneNode _node = new();
    private readonly TestDatabase _database = new();
    private readonly VmTable _table;
    private readonly LocalVm _vm;

    public LocalVmTests()
    {
        _table = new VmTable(_database.Database);
        _table.Change(_ => VmSample.Record);
        _vm = new LocalVm(VmSample.Record, _table, _node.Self, _node.Events, TimeProvider.System, NullLogger.Instance);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _database.Dispose();
    }

    [Fact]
    public async Task A_VM_that_cannot_be_processed_is_failed_with_the_reason_and_can_be_deleted()
    {
        Task running = _vm.RunAsync(StepAsync, CancellationToken.None);
        Assert.Equal("a bug", (await _vm.Status.WhenAsync(s => s.State == VmState.Failed, CancellationToken.None).WaitAsync(WaitTimeout)).Reason);

        _table.Change(VmSample.Record, v => v with { Phase = VmPhase.Deleting });

        await running.WaitAsync(WaitTimeout);
        Assert.Null(_table.Current.Current.Find(VmSample.Record.Name));

        Task<TimeSpan> StepAsync(VmRecord vm)
        {
            if (vm.Phase != VmPhase.Deleting)
            {
                throw new InvalidOperationException("a bug");
            }

            _table.Remove(vm);
            return Task.FromResult(TimeSpan.Zero);
        }
    }

    [Fact]
    public async Task A_VM_keeps_its_state_while_the_host_is_slow()
    {
        _vm.Report(s => s with { State = VmState.Running });
        Task running = _vm.RunAsync(_ => throw new LateAnswerException("systemctl", TimeSpan.FromSeconds(10)), CancellationToken.None);

        VmStatus status = await _vm.Status.WhenAsync(s => s.Reason is not null, CancellationToken.None).WaitAsync(WaitTimeout);
        Assert.Equal((VmState.Running, "this host is slow: systemctl did not answer within 10 s"), (status.State, status.Reason));

        _table.Remove(VmSample.Record);
        await running.WaitAsync(WaitTimeout);
    }

    [Fact]
    public async Task Work_for_a_VM_is_cancelled_when_its_record_does_not_allow_it_any_more()
    {
        Task<bool> working = _vm.WhileAsync(v => v.Phase == VmPhase.Ready, t => Task.Delay(Timeout.Infinite, t), CancellationToken.None);

        _table.Change(VmSample.Record, v => v with { Phase = VmPhase.Deleting });

        Assert.False(await working.WaitAsync(WaitTimeout));
    }
}
