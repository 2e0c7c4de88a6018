using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The plan of a new VM, which is also the dry run, and its commit.</summary>
public sealed class CreatePlanTests
{
    private static readonly PathCaller Root = new(0, 0);

    [Fact]
    public async Task A_dry_run_warns_and_refuses_as_the_real_run_does_and_changes_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync();

        // An earlier VM of this name has left a disk, which the real run sets aside.
        string disk = bench.Directories.Of("web").Disk;
        Directory.CreateDirectory(Path.GetDirectoryName(disk)!);
        await File.WriteAllTextAsync(disk, "of an earlier VM");
        DiskLabel.Of(VmSample.Record).Write(bench.Directories.Of("web").Label);
        string[] before = Files();
        CreateVmRequest body = RequestFor(bench, "web") with { After = "db" };

        VmReceipt dry = await CreateAsync(bench, body, isDryRun: true);

        Assert.Matches("the disk of an earlier VM 'web' is kept.*VM 'db' does not exist", string.Concat(dry.Warnings));
        Assert.Equal(before, Files());
        Assert.Equal("", (await bench.RunAsync("get vms -o name")).Stdout + (await bench.RunAsync("get nics -o name")).Stdout);
        Assert.Equal<string>(dry.Warnings, (await CreateAsync(bench, body, isDryRun: false)).Warnings);

        CreateVmRequest[] impossible =
        [
            body, RequestFor(bench, "db") with { After = "web" }, RequestFor(bench, "db") with { Protect = true },
            RequestFor(bench, "db") with { Nics = [new() { Network = "nowhere" }] },
        ];
        foreach (CreateVmRequest request in impossible)
        {
            Assert.Equal(await RefusalAsync(request, isDryRun: true), await RefusalAsync(request, isDryRun: false));
        }

        string[] Files() =>
        [
            .. Directory.GetFiles(bench.Directories.Data, "*", SearchOption.AllDirectories)
                .Where(file => RootMark.Parse(Path.GetFileName(file)) is null).Order(StringComparer.Ordinal),
        ];

        async Task<string> RefusalAsync(CreateVmRequest request, bool isDryRun) =>
            (await Assert.ThrowsAsync<RefusedException>(() => CreateAsync(bench, request, isDryRun))).Message;
    }

    [Fact]
    public async Task Of_two_plans_with_one_name_only_the_first_is_committed()
    {
        await using VmBench bench = await VmBench.StartAsync();
        VmPlanner planner = bench.Services.GetRequiredService<VmPlanner>();
        VmService vms = bench.Services.GetRequiredService<VmService>();
        var request = VmRequest.Check(RequestFor(bench, "web"), Root);
        VmPlan first = await planner.PlanAsync(request, replaces: null, default);
        VmPlan second = await planner.PlanAsync(request, replaces: null, default);

        await vms.CommitAsync(first, _ => Task.CompletedTask, default);
        RefusedException refusal =
            await Assert.ThrowsAsync<RefusedException>(() => vms.CommitAsync(second, _ => Task.CompletedTask, default));

        Assert.Equal(ErrorCode.AlreadyExists, refusal.Problem.Code);
        VmDetail stored = await bench.DescribeAsync("web");
        Assert.Equal((first.Record.ShortId, first.Record.InstanceId), (stored.Summary.Id, stored.InstanceId));
    }

    private static CreateVmRequest RequestFor(VmBench bench, string name) => new()
    {
        Name = name,
        MemoryBytes = 160 << 20,
        StorageSizeBytes = VmBench.DiskBytes,
        DesiredState = "stopped",
        Nics = [new() { Network = VmBench.Network }],
        Disks = [new() { Image = bench.Image }],
    };

    private static async Task<VmReceipt> CreateAsync(VmBench bench, CreateVmRequest body, bool isDryRun)
    {
        VmReceipt? receipt = null;
        await bench.Services.GetRequiredService<VmApply>().CreateAsync(
            body, VmRequest.Check(body, Root), new ApplyOptions { IsDryRun = isDryRun }, NoteAsync, default);
        return receipt!;

        Task NoteAsync(VmProgress progress)
        {
            receipt = progress.Vm;
            return Task.CompletedTask;
        }
    }
}
