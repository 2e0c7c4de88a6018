using Kcore.Contracts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.Netlink.Route;
using Kcore.Netlink.Tap;
using Kcore.TestKit;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>Before Linux 7.3, every user can open a TAP device that has no owner, and so act as its guest.</summary>
public sealed class TapOwnerTests
{
    private const string OnNetwork = $"--network {VmBench.Network}", Nobody = "65534", None = "-1";

    [Fact]
    public async Task A_TAP_belongs_to_root_or_to_the_named_user_also_when_it_is_created_again()
    {
        await using VmBench bench = await VmBench.StartAsync();
        NicInfo plain = await AttachAsync(bench, "plain");
        Assert.Equal("0", OwnerOf(bench, plain));
        NicInfo given = await AttachAsync(bench, "given --owner nobody");
        Assert.Equal(Nobody, OwnerOf(bench, given));
        Assert.Matches("Owner: +nobody\n", (await bench.RunAsync("describe nic given")).Stdout);

        await bench.RestartAsync(() => bench.InNamespace($"ip link delete {given.Device}"));
        await AttachAsync(bench, "given --owner nobody");
        Assert.Equal(Nobody, OwnerOf(bench, given));

        await bench.RunAsync("set nic plain --owner 4711");
        await bench.RunAsync("set nic given --owner root");
        Assert.Equal(("4711", "0"), (OwnerOf(bench, plain), OwnerOf(bench, given)));
    }

    [Fact]
    public async Task An_owner_that_cannot_be_obeyed_is_refused()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await AttachAsync(bench, "plain");
        await bench.CreateAsync("db", "--stopped");

        await RefusedAsync($"attach nic new {OnNetwork} --owner no-such-user", "has no user 'no-such-user'");
        await RefusedAsync($"attach nic new {OnNetwork} --owner 4294967295", "has no user");
        await RefusedAsync($"attach nic new {OnNetwork} --owner nobody --netns 1", "only a TAP device");
        await RefusedAsync($"attach nic plain {OnNetwork} --owner nobody", "owner: root, which kctl set nic changes");
        await RefusedAsync($"attach nic --vm db {OnNetwork} --owner nobody", "--owner is for guests that Kcore did not create");
        await RefusedAsync("set nic db --owner nobody", "belongs to VM 'db'");
        await RefusedAsync("set nic db --owner nobody --ip 10.213.77.9", "exclude each other");
        Assert.Equal("db\nplain\n", (await bench.RunAsync("get nics -o name")).Stdout);

        async Task RefusedAsync(string command, string cause) =>
            Assert.Contains(cause, (await bench.TryAsync(command)).Stderr, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_TAP_of_a_released_version_gets_its_owner_as_soon_as_it_is_unused()
    {
        await using VmBench bench = await VmBench.StartAsync();
        NicInfo unused = await AttachAsync(bench, "unused"), used = await AttachAsync(bench, "used");
        HomeNamespace home = bench.Services.GetRequiredService<HomeNamespace>();
        SafeFileHandle? hypervisor = null;
        await bench.RestartAsync(() =>
        {
            RemoveOwner(bench, unused);
            RemoveOwner(bench, used);
            hypervisor = home.Run(() => TapDevice.Attach(used.Device));
        });

        using (hypervisor)
        {
            await BelongsToRootAsync(unused);
            Assert.Equal("Ready", (await AttachAsync(bench, "used")).State);
            Assert.Equal(None, OwnerOf(bench, used));
        }

        await BelongsToRootAsync(used);

        Task BelongsToRootAsync(NicInfo nic) => Until.SeenAsync(
            $"root owns {nic.Name}", () => Task.FromResult(OwnerOf(bench, nic) == "0" ? null : OwnerOf(bench, nic)));
    }

    private static async Task<NicInfo> AttachAsync(VmBench bench, string words) =>
        (await bench.RunAsync($"attach nic {words} {OnNetwork} -o json")).Read(ApiJson.Default.NicInfo);

    private static string OwnerOf(VmBench bench, NicInfo nic) => bench.InNamespace($"cat /sys/class/net/{nic.Device}/owner").Trim();

    /// <summary>The kernel cannot take an owner away, so another device with the mark of Kcore replaces the present one.</summary>
    private static void RemoveOwner(VmBench bench, NicInfo nic)
    {
        bench.InNamespace($"ip link delete {nic.Device}");
        bench.InNamespace($"ip tuntap add {nic.Device} mode tap");
        bench.InNamespace($"ip link set {nic.Device} group {KcoreMark.LinkGroup} master {nic.Bridge} up");
    }
}
