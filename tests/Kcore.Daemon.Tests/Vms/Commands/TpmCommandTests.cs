using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A guest counts in a real swtpm. The value with which it continues after a boot shows which state it has.</summary>
[Trait("Category", "long")]
public sealed class TpmCommandTests
{
    [Fact]
    public async Task The_TPM_goes_wherever_the_boot_disk_goes()
    {
        Assert.SkipUnless(File.Exists(TpmGuest.Program), "needs swtpm (./dev setup installs it)");
        await using VmBench bench = await VmBench.StartAsync();
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        BootSector.WriteImage(bench.Image, TpmGuest.Sector);
        await bench.CreateAsync("win", "--os windows");
        (int From, int To) snapshot = await DuringAsync("snapshot vm win --name early"), backup = await DuringAsync($"backup vm win --to {folder} --new");
        (int From, int To) end = await DuringAsync("stop vm win --force");

        string? undo = (await bench.RunAsync("rollback vm win/early -o json")).Read(ApiJson.Default.VmReceipt).Snapshot;
        await ContinuesAsync("win", snapshot);
        await bench.RunAsync($"restore vm win --from {folder} --replace");
        await ContinuesAsync("win", backup);
        await bench.RunAsync("create vm copy --from win/early --stopped");
        await ContinuesAsync("copy", snapshot);

        await bench.RunAsync($"rollback vm win/{undo}");
        await bench.RunAsync("delete vm win --keep-disk");
        string kept = Directory.GetFiles(bench.Directories.Kept, "*.raw").MinBy(path => path.Length)!;
        await bench.RunAsync($"{VmBench.CreateWords("heir", kept)} --disk 16M --os windows --stopped");
        await ContinuesAsync("heir", end);

        await bench.RunAsync($"delete disk {Path.GetFileNameWithoutExtension(kept)}");
        Assert.False(File.Exists(Path.ChangeExtension(kept, ".tpm")));

        int[] Counts(string vm) => bench.Directories.Of(vm).ConsoleLog is var log && File.Exists(log) ? TpmGuest.CountsIn(File.ReadAllText(log)) : [];

        async Task<int> CountAsync(string vm, int index)
        {
            await Until.SeenAsync($"{vm} counts", () => Task.FromResult(Counts(vm).Length > index ? null : "not yet"));
            return Counts(vm)[index];
        }

        // Returns the values that the counter can have had. Those of two calls do not overlap.
        async Task<(int, int)> DuringAsync(string command)
        {
            int before = await CountAsync("win", Counts("win").Length + 4);
            await bench.RunAsync(command);
            return (before, Counts("win")[^1] + 1);
        }

        async Task ContinuesAsync(string vm, (int From, int To) state)
        {
            int known = Counts(vm).Length;
            await bench.RunAsync($"start vm {vm}");
            Assert.InRange(await CountAsync(vm, known) - 1, state.From, state.To);
            await bench.RunAsync($"stop vm {vm} --force");
        }
    }
}
