using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Storage;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Protection;

namespace Kcore.Daemon.Tests.Vms.Protection;

/// <summary>Commands that change the disks of a protected VM.</summary>
public sealed class ProtectionServiceTests : IDisposable
{
    private static readonly VmRecord Vm = VmSample.Record with { Protection = new VmProtection(null, 1) { IsAlone = true } };

    private readonly TestDatabase _database = new();
    private readonly ProtectedVms _vms = new();
    private readonly ProtectionService _service;

    public ProtectionServiceTests()
    {
        var table = new VmTable(_database.Database);
        table.Change(_ => Vm);
        _service = new ProtectionService(null!, table, null!, _vms, null!, null!, TimeProvider.System);
    }

    public void Dispose() => _database.Dispose();

    [Fact]
    public async Task The_disks_change_only_after_the_end_of_a_copy_that_was_being_made()
    {
        bool isReading = true, isChanged = false;
        Task copying = _vms.Of(Vm).CopyAsync(
            async token =>
            {
                try
                {
                    await Task.Delay(Timeout.Infinite, token);
                }
                finally
                {
                    await Task.Yield();
                    isReading = false;
                }
            },
            CancellationToken.None);

        await _service.WithoutCopyAsync(
            Vm,
            async () =>
            {
                Assert.False(isReading);
                await _vms.Of(Vm).CopyAsync(_ => throw new InvalidOperationException("no copy may begin now"), CancellationToken.None);
                isChanged = true;
            },
            CancellationToken.None);
        await copying;
        Assert.True(isChanged);
    }

    [Fact]
    public async Task No_copy_begins_until_the_last_of_two_commands_has_ended()
    {
        bool isSuspended = false;
        await _service.WithoutCopyAsync(
            Vm,
            async () =>
            {
                await _service.WithoutCopyAsync(Vm, () => Task.CompletedTask, CancellationToken.None);
                isSuspended = _vms.Of(Vm).IsSuspended;
            },
            CancellationToken.None);
        Assert.Equal((true, false), (isSuspended, _vms.Of(Vm).IsSuspended));
    }

    [Fact]
    public async Task A_mirror_of_a_hypervisor_that_has_ended_delays_no_command()
    {
        bool isChanged = false;
        _vms.Of(Vm).Mirror = (new RunningProcess(int.MaxValue, 1), MirrorState.Whole);
        await _service.WithoutCopyAsync(
            Vm,
            () =>
            {
                isChanged = true;
                return Task.CompletedTask;
            },
            CancellationToken.None);
        Assert.True(isChanged);
    }
}
