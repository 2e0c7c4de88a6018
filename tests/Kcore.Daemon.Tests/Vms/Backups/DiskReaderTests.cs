using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Backups;

/// <summary>Reading and enlarging the disks of a VM exclude each other.</summary>
public sealed class DiskReaderTests : IAsyncLifetime
{
    private readonly LoneNode _node = new();
    private readonly TestDatabase _database = new();
    private readonly SteppedTime _time = new();
    private readonly VmRecord _vm = VmSample.Record with { Phase = VmPhase.Ready };
    private readonly DiskReader _reader;
    private readonly VmJobs _jobs;

    public DiskReaderTests()
    {
        var table = new VmTable(_database.Database);
        table.Change(_ => _vm);
        _jobs = new VmJobs(_time);
        LocalVms locals = VmSample.OwnerOf(table);
        locals.Of(_vm).Report(s => s with { State = VmState.Stopped });
        _reader = new DiskReader(_node.Self, locals, _jobs, null!, VmDirectories.Usual, new CopyLimit(null), _time);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _database.Dispose();
    }

    [Fact]
    public async Task A_resize_is_refused_while_the_disks_are_read_and_possible_afterwards()
    {
        var read = new TaskCompletionSource();
        Task reading = _reader.ReadAsync(_reader.SourceOf(_vm, null, []), null, _ => read.Task, CancellationToken.None);

        Problem refusal = await RefusalAsync(_jobs.BeginAsync(_vm.Name, Job.Resize, CancellationToken.None));

        Assert.Contains("cannot be resized while they are read", refusal.Message, StringComparison.Ordinal);
        Assert.Equal((ErrorCode.FailedPrecondition, "kctl describe vm web-01"), (refusal.Code, refusal.Next));
        read.SetResult();
        await reading;
        using IDisposable resize = await _jobs.BeginAsync(_vm.Name, Job.Resize, CancellationToken.None);
    }

    [Fact]
    public async Task A_backup_does_not_begin_during_a_resize()
    {
        int begun = 0;
        using (await _jobs.BeginAsync(_vm.Name, Job.Resize, CancellationToken.None))
        {
            Assert.Contains("is being resized", (await RefusalAsync(ReadAsync())).Message, StringComparison.Ordinal);
        }

        await ReadAsync();
        Assert.Equal(1, begun);

        Task ReadAsync() => _reader.ReadAsync(_reader.SourceOf(_vm, null, []), null, _ => Task.FromResult(++begun), CancellationToken.None);
    }

    private async Task<Problem> RefusalAsync(Task waiting)
    {
        _time.Advance(TimeSpan.FromMinutes(1));
        return (await Assert.ThrowsAsync<RefusedException>(() => waiting)).Problem;
    }
}
