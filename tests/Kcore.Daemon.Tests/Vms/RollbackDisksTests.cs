using System.Collections.Immutable;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>What a roll back does with disks that a user has attached or detached since the snapshot.</summary>
public sealed class RollbackDisksTests
{
    private static readonly DateTimeOffset _later = new(2026, 12, 23, 0, 0, 0, TimeSpan.Zero);
    private static readonly VmDisk _data = new("data", 1, 4), _log = new("log", 2, 5) { Storage = "fast" };

    [Fact]
    public void Disks_that_the_VM_still_has_are_set_back()
    {
        VmDisk larger = _log with { Bytes = 9, Port = 1 };
        RollbackDisks disks = Of([_data, larger], _data, _log);
        Assert.Equal([_data, larger], disks.Replaced.ToArray());
        Assert.Equal([_data, _log with { Port = 1 }], disks.Next.ToArray());
        Assert.Matches("^disk 'log' has 2 .* again instead of 9 ", Assert.Single(disks.Warnings));
        Assert.Equal(disks.Next.ToArray(), RollbackDisks.After(RollbackDisks.After([_data, larger], disks.Next), disks.Next).ToArray());
    }

    [Fact]
    public void A_later_disk_stays_and_a_detached_one_returns_to_a_free_port()
    {
        VmDisk later = new("new", 3, 0) { AttachedAt = _later };
        RollbackDisks disks = Of([later], _data);
        Assert.Empty(disks.Replaced);
        Assert.Equal([later, _data with { Port = 1 }], RollbackDisks.After([later], disks.Next).ToArray());
        Assert.Equal(2, disks.Warnings.Length);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Another_disk_of_the_same_name_is_not_replaced(bool isLeaving)
    {
        VmDisk present = isLeaving ? _data with { KeptAs = "web-01-data" } : _data with { AttachedAt = _later };
        RollbackDisks disks = Of([present], _data);
        Assert.Empty(disks.Replaced);
        Assert.Equal("kept-data", Assert.Single(disks.Next).KeptAs);
        Assert.Equal([present], RollbackDisks.After([present], disks.Next).ToArray());
        Assert.Contains("'kept-data'", disks.Warnings[0], StringComparison.Ordinal);
    }

    [Fact]
    public void A_VM_without_a_free_port_does_not_get_a_disk_again()
    {
        ImmutableArray<VmDisk> present = [.. Enumerable.Range(0, VmRecord.Ports).Select(i => new VmDisk($"disk{i + 1}", 1, i))];
        Assert.True(Assert.Single(Of(present, _data).Next).IsLeaving);
    }

    [Fact]
    public void A_disk_does_not_return_to_the_port_of_a_NIC()
    {
        VmRecord vm = VmNicRules.WithPorts(VmSample.Record with { Disks = [.. Enumerable.Range(0, 8).Select(i => new VmDisk($"disk{i + 1}", 1, i))] });
        Assert.Equal([8, 9], vm.Nics.Select(n => n.Port));
        Assert.Equal(10, Assert.Single(RollbackDisks.Of(vm, [_data], d => d.Name, _ => true).Next).Port);
    }

    private static RollbackDisks Of(ImmutableArray<VmDisk> present, params ImmutableArray<VmDisk> snapshot) =>
        RollbackDisks.Of(VmSample.Record with { Disks = present }, snapshot, d => "kept-" + d.Name, _ => true);
}
