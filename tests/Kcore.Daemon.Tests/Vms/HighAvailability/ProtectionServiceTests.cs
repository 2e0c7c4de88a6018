using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Commands that change the disks of a protected VM.</summary>
public sealed class ProtectionServiceTests : IDisposable
{
    private static readonly VmRecord Vm = VmSample.Record with { Protection = new VmProtection(null, 1) { IsDegraded = true } };

    private readonly TestDatabase _database = new();
    private readonly ProtectedVms _vms;
    private readonly VmJobs _jobs = new(TimeProvider.System);
    private readonly ProtectionService _service;

    public ProtectionServiceTests()
    {
        var table = new VmTable(_database.Database);
        table.Change(_ => Vm);
        _vms = new ProtectedVms(table);
        _service = new ProtectionService(null!, table, VmSample.OwnerOf(table), _jobs, _vms, null!, null!, null!, TimeProvider.System);
    }

    public void Dispose() => _database.Dispose();

    [Fact]
    public async Task The_disks_change_only_after_the_end_of_a_copy_that_was_being_made()
    {
        Task changing;
        using (RunningJob copy = _jobs.Begin(Vm.Name, Job.Replicate, default))
        {
            changing = _service.ChangeDisksAsync(Vm, vm => vm, () => Task.CompletedTask, default);
            Assert.Equal((true, false), (copy.Token.IsCancellationRequested, changing.IsCompleted));
            Assert.Null(_jobs.TryBegin(Vm.Name, Job.Replicate, default));
        }

        await changing;
    }

    [Fact]
    public async Task No_copy_begins_during_the_second_of_two_commands()
    {
        TaskCompletionSource first = new(), second = new();
        Task[] commands = [.. new[] { first, second }.Select(end => _service.ChangeDisksAsync(Vm, vm => vm, () => end.Task, default))];
        first.SetResult();
        await commands[0];
        await _jobs.Current.WhenAsync(jobs => !jobs.IsEmpty, default);
        Assert.Null(_jobs.TryBegin(Vm.Name, Job.Replicate, default));

        second.SetResult();
        await commands[1];
        Assert.NotNull(_jobs.TryBegin(Vm.Name, Job.Replicate, default));
    }

    [Fact]
    public async Task A_mirror_of_a_hypervisor_that_has_ended_delays_no_command()
    {
        bool isChanged = false;
        _vms.Of(Vm).CompleteTransfer(new RunningProcess(int.MaxValue, 1));
        await _service.ChangeDisksAsync(
            Vm,
            vm => vm,
            () =>
            {
                isChanged = true;
                return Task.CompletedTask;
            },
            CancellationToken.None);
        Assert.True(isChanged);
    }
}
