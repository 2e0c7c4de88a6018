using System.Diagnostics;
using System.Globalization;
using Kcore.RealTests.Hosts;
using Kcore.TestKit;
using static Kcore.RealTests.Vms.GuestReports;

namespace Kcore.RealTests.Vms;

/// <summary>The drives of h1 fail while it lives. h2 has the replicas, and h3 receives the reports of the guests.</summary>
[Collection(OwnHosts.Name)]
public sealed class DriveTests(ITestOutputHelper output)
{
    private readonly long _begun = Stopwatch.GetTimestamp();

    [Fact]
    public async Task Protected_VMs_leave_a_host_whose_only_drive_hangs_and_a_drive_that_gives_errors()
    {
        Skip.For(RealCluster.WhyNot);
        string package = PackageFile.Find();
        RealImage trixie = await RealImage.PrepareAsync(DebianRelease.Trixie);
        HostQemu qemu = await HostQemu.ChooseAsync(trixie);
        await using RealLan lan = await RealLan.CreateAsync();
        RealHost owner = new(lan, qemu with { KernelOptions = MappedDrives.Root }, await MappedDrives.PrepareAsync(trixie, lan), 1);
        RealHost replica = new(lan, qemu, trixie, 2), observer = new(lan, qemu, trixie, 3);
        RealHost[] hosts = [owner, replica, observer];
        await Task.WhenAll(hosts.Select(host => host.CreateAsync()));
        try
        {
            await owner.RunAsync(MappedDrives.StartSwitch);
            await RealCluster.InstallAsync(hosts, package);
            await ListenAsync(observer);
            await HangAsync(lan, owner, replica, observer);

            // The first VM would not fail over again within ten minutes.
            await owner.RunAsync(MappedDrives.MountVmDrive);
            string address = await ProtectAsync("second", owner, replica, observer);
            await owner.RunAsync(MappedDrives.BreakVmDrive);
            await FailsOverAsync("second", address, replica, observer, "fails");
        }
        finally
        {
            foreach (RealHost host in hosts)
            {
                Say($"journal of {host.Name}\n{(await host.TryAsync("journalctl --quiet --lines 150 --unit 'kcore*'")).Stdout}");
            }
        }
    }

    private static Task<string> IsProtectedAsync(string vm, RealHost owner) =>
        owner.UntilAsync($"kctl describe vm {vm} | grep 'Protected: *yes' || {{ kctl describe vm {vm}; false; }}");

    private async Task HangAsync(RealLan lan, RealHost owner, RealHost replica, RealHost observer)
    {
        string address = await ProtectAsync("first", owner, replica, observer), boot;
        await lan.RunAsync(MappedDrives.Suspend(owner));
        try
        {
            boot = await FailsOverAsync("first", address, replica, observer, "does not answer");
        }
        finally
        {
            await lan.RunAsync(MappedDrives.Resume(owner));
        }

        await owner.UntilAsync("! pgrep -a qemu-system && kctl status");
        await IsProtectedAsync("first", replica);
        Say("the host has recovered");

        // The old guest would report an earlier record.
        await observer.RunAsync($"grep -E '^[0-9]+ [0-9]+$' {Reports} | sort --check --numeric-sort");
        Assert.Equal(boot, (await ObserveAsync(observer, address))[0]);
        await replica.RunAsync("kctl delete vm first --force");
        await owner.UntilAsync("! ls -d /var/lib/kcore-vm/vms/first");
    }

    /// <returns>The address of a new protected guest that writes.</returns>
    private async Task<string> ProtectAsync(string vm, RealHost owner, RealHost replica, RealHost observer)
    {
        string address = await CreateAsync(owner, vm);
        await owner.RunAsync($"kctl set vm {vm} --copy-on {replica.Name}");
        await IsProtectedAsync(vm, owner);

        // An emulated host needs many minutes to replicate the scattered blocks of a guest that writes already.
        await ObserveAsync(observer, address);
        await WritesAsync(observer, 20);
        await IsProtectedAsync(vm, owner);
        Say($"VM {vm} is protected, and its drive fails now");
        return address;
    }

    /// <returns>The id of the guest's new boot.</returns>
    private async Task<string> FailsOverAsync(string vm, string address, RealHost replica, RealHost observer, string fault)
    {
        await replica.UntilAsync($"systemctl is-active kcore-vm-{vm}");
        Say($"VM {vm} starts on {replica.Name}");
        string flushed = await observer.RunAsync($"grep -E '^[0-9]+ 0$' {Reports} | tail -n 1 | cut -d ' ' -f 1; : > {Reports}");
        string[] after = await ObserveAsync(observer, address);
        Say($"the guest had flushed record {flushed}, and answers after the failover: {string.Join(' ', after)}");
        Assert.True(long.Parse(after[2], CultureInfo.InvariantCulture) >= long.Parse(flushed, CultureInfo.InvariantCulture));
        Assert.Equal("whole", after[3]);
        await WritesAsync(observer, 10);
        await observer.UntilAsync($"kctl status -o json > status || true; cat status; grep -q 'h1: the drive dm-.*-vm {fault}' status");
        Say((await observer.TryAsync("kctl status")).Stdout);
        return after[0];
    }

    private void Say(string text) => output.WriteLine($"{Stopwatch.GetElapsedTime(_begun).TotalSeconds:0} s: {text}");
}
