using Kcore.Netlink.Route;
using Kcore.Netlink.Tap;
using Kcore.Transfers.Programs;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Tests.Tap;

public sealed class TapDeviceTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_TAP_reports_whether_it_has_several_queues_and_gets_an_owner_either_way(bool multiQueue)
    {
        using KernelSandbox box = KernelSandbox.Open();
        Change(box, () => TapDevice.Create("tap-1", owner: 0, multiQueue));
        Assert.Equal(0u, box.Socket.FindLink("tap-1")!.TapOwner);
        Change(box, () => TapDevice.SetOwner("tap-1", 1000));
        LinkInfo tap = box.Socket.FindLink("tap-1")!;
        box.Do(batch => batch.ChangeLink(tap.Index, new LinkChange { Up = true }));
        Assert.Equal((multiQueue, 1000u, false), (tap.IsMultiQueue, tap.TapOwner, box.Socket.FindLink("tap-1")!.IsTapOpen));

        using SafeFileHandle vm = box.Namespace.Run(() => TapDevice.Attach("tap-1", multiQueue));
        Assert.True(box.Socket.FindLink("tap-1")!.IsTapOpen);
    }

    [Fact]
    public void A_TAP_persists_until_deleted_and_both_may_be_repeated()
    {
        using KernelSandbox box = KernelSandbox.Open();
        Change(box, () => TapDevice.Create("tap-1", owner: 0));
        Change(box, () => TapDevice.Create("tap-1", owner: 0));
        Change(box, () => TapDevice.SetOwner("tap-1", 1000));
        Change(box, () => TapDevice.SetOwner("tap-2", 1000));
        Assert.Null(box.Socket.FindLink("tap-2"));
        LinkInfo tap = box.Socket.FindLink("tap-1")!;
        Assert.Equal(("tun", 6), (tap.Kind, tap.Mac!.GetAddressBytes().Length));

        Change(box, () => TapDevice.Delete("tap-1"));
        Assert.Null(box.Socket.FindLink("tap-1"));
        Change(box, () => TapDevice.Delete("tap-1"));
        Assert.Null(box.Socket.FindLink("tap-1"));
    }

    [Fact]
    public void A_TAP_in_use_is_busy()
    {
        using KernelSandbox box = KernelSandbox.Open();
        using SafeFileHandle vm = box.Namespace.Run(() => TapDevice.Attach("tap-1"));
        NetlinkException e = Assert.Throws<NetlinkException>(() => box.Namespace.Run(() => TapDevice.Delete("tap-1")));
        Assert.Equal(Errno.EBUSY, e.Errno);
    }

    [Fact]
    public void A_device_of_another_kind_is_not_taken_over()
    {
        using KernelSandbox box = KernelSandbox.Open();
        box.Do(batch => batch.CreateBridge(new BridgeSpec { Name = "tap-1" }));
        NetlinkException e = Assert.Throws<NetlinkException>(() => box.Namespace.Run(() => TapDevice.Create("tap-1", owner: 0)));
        Assert.Equal(Errno.EINVAL, e.Errno);
    }

    [Fact]
    public void A_name_with_a_pattern_is_refused() =>
        Assert.Throws<ArgumentException>(() => TapDevice.Create("tap%d", owner: 0));

    private static void Change(KernelSandbox box, Action change) => box.Namespace.Run(() => ForkLock.Hold(change));
}
