using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Networking;

/// <summary>Changes of the list of a VM's NICs.</summary>
public sealed class VmNicRulesTests
{
    private static readonly VmRecord New = VmNicRules.WithPorts(VmSample.Record);

    [Fact]
    public void Each_NIC_has_a_port_of_its_own_which_follows_the_ports_of_the_others()
    {
        VmRecord changed = VmNicRules.Add(VmNicRules.Add(New, new VmNic("a", null, null)), new VmNic("b", null, null));
        Assert.Equal([8, 9, 10, 11], changed.Nics.Select(n => n.Port));
        Assert.Equal((VmNicStage.Attached, VmNicStage.Joining, true), (changed.Nics[0].Stage, changed.Nics[^1].Stage, changed.HasPorts));

        // The port of a NIC that is gone is free for others, but not the first choice.
        VmRecord without = changed with { Nics = changed.Nics.RemoveAt(1) };
        Assert.Equal(12, VmNicRules.Add(without, new VmNic("c", null, null)).Nics[^1].Port);
        Assert.DoesNotContain(8, without.FreePorts);
        Assert.Equal(changed, VmJson.Read(VmJson.Write(changed)));
    }

    [Fact]
    public void Disks_and_NICs_share_the_ports()
    {
        VmRecord full = Enumerable.Range(0, 14)
            .Aggregate(New, (vm, _) => vm with { Disks = vm.Disks.Add(VmDisk.New(vm.Name, vm.Disks, null, 1 << 20, null, vm.OtherPorts)) });
        Assert.Empty(full.FreePorts);
        Assert.Equal(ErrorCode.ResourceExhausted,
            Assert.Throws<RefusedException>(() => VmDisk.New(full.Name, full.Disks, null, 1 << 20, null, full.OtherPorts)).Problem.Code);

        // The guest gets the NIC at its next start.
        Assert.Null(VmNicRules.Add(full, new VmNic("a", null, null)).Nics[^1].Port);
    }

    [Fact]
    public void A_guest_without_virtio_or_QEMU_gets_NICs_only_at_its_start()
    {
        Assert.All(VmNicRules.WithPorts(VmSample.Record with { Os = GuestSystem.Windows }).Nics, n => Assert.Null(n.Port));
        VmRecord cloud = VmNicRules.Add(VmSample.Record with { Hypervisor = HypervisorKind.CloudHypervisor }, new VmNic("a", null, null));
        Assert.Equal((null, false), (cloud.Nics[^1].Port, cloud.HasPorts));
    }

    [Fact]
    public void A_VM_has_at_most_eight_NICs_and_always_one()
    {
        VmRecord full = Enumerable.Range(0, 6).Aggregate(New, (vm, i) => VmNicRules.Add(vm, new VmNic($"n{i}", null, null)));
        Assert.Equal(ErrorCode.ResourceExhausted, Assert.Throws<RefusedException>(() => VmNicRules.Add(full, new VmNic("more", null, null))).Problem.Code);

        // Cloud-init must recognise the VM without its first NIC.
        VmRecord left = VmNicRules.Remove(New, "private", "id");
        Assert.Equal((VmNicStage.Leaving, VmNicStage.Attached, "id"), (left.Nics[0].Stage, left.Nics[1].Stage, left.InstanceId));
        Assert.Contains("only the one on network 'default'", Assert.Throws<RefusedException>(() => VmNicRules.Remove(left, "default", "id")).Message, StringComparison.Ordinal);
        Assert.Null(VmNicRules.Remove(New, "default", "id").InstanceId);
    }

    [Fact]
    public void The_order_of_a_manifest_decides_which_network_is_the_first()
    {
        VmNic[] wanted = [new("default", null, null), new("private", null, null)];
        VmRecord ordered = VmNicRules.Order(New, [.. wanted], "id");
        Assert.Equal(["default", "private"], ordered.Nics.Select(n => n.Network));
        Assert.Equal("id", ordered.InstanceId);
        Assert.Same(ordered, VmNicRules.Order(ordered, [.. wanted], "other"));

        // A system that a user has installed would confuse its NICs.
        VmRecord installed = New with { Os = GuestSystem.Linux };
        Assert.Same(installed, VmNicRules.Order(installed, [.. wanted], "id"));
    }
}
