using System.Globalization;
using Kcore.Daemon.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Simulation.Vms;

/// <summary>Runs tests/Kcore.VmSimulation. It is a program of its own, because it needs a thread pool with one thread.</summary>
public sealed class VmSimulationTests : IDisposable
{
    private const string Program = "Kcore.VmSimulation";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-sim-");

    public VmSimulationTests()
    {
        // The program must get the daemon that this process has loaded, which may be a mutated one.
        string daemon = typeof(VmLoop).Assembly.Location;
        foreach (FileInfo file in new DirectoryInfo(AppContext.BaseDirectory).GetFiles())
        {
            string copy = Path.Combine(_directory.FullName, file.Name);
            _ = file.Name.StartsWith(Program, StringComparison.Ordinal)
                ? file.CopyTo(copy)
                : File.CreateSymbolicLink(copy, file.Name == Path.GetFileName(daemon) ? daemon : file.FullName);
        }
    }

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Commands_and_faults_break_no_promise()
    {
        string? first = Environment.GetEnvironmentVariable("KCORE_VM_FIRST_SEED"), seeds = Environment.GetEnvironmentVariable("KCORE_VM_SEEDS");
        string[] output = await RunAsync("run", first ?? "1", seeds ?? "156");
        if (first is null && seeds is null)
        {
            // The default seeds would prove nothing about a command that is always refused, or about a dangerous situation that never arises.
            Assert.All(output[^3..^1], counts => Assert.DoesNotContain(" 0 ", counts, StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task A_seed_repeats_its_run_in_another_process() => Assert.Equal(await RunAsync("replay", "3"), await RunAsync("replay", "3"));

    [Fact]
    public async Task The_move_of_a_disk_survives_a_crash_and_a_power_cut_at_each_step()
    {
        int[] steps = [.. (await RunAsync("disk-moves")).Select(series => int.Parse(series.Split(' ')[0], CultureInfo.InvariantCulture))];
        Assert.Equal(12, steps.Length);
        Assert.All(steps, count => Assert.InRange(count, 10, 200));
    }

    /// <summary>If the protocol has changed on purpose, <c>KCORE_WRITE_DOCS=1</c> rewrites the files.</summary>
    [Fact]
    [Trait("Category", "short")]
    public async Task Five_scenes_have_their_committed_transitions()
    {
        string[] scenes = (await OutputAsync("transitions")).Split("=== ", StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(5, scenes.Length);
        Assert.All(scenes, scene =>
        {
            string[] nameAndText = scene.Split('\n', 2);
            string path = $"tests/{Program}/Transitions/{nameAndText[0]}";
            if (ReferencePage.IsRewriting)
            {
                File.WriteAllText(Path.Combine(Repository.Root, path), nameAndText[1]);
            }

            Assert.Equal(Repository.Read(path), nameAndText[1]);
        });
    }

    [Fact]
    public async Task The_simulated_QEMU_behaves_like_the_real_one()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-system-x86_64"), "needs QEMU for amd64 (./dev setup installs it)");
        Assert.Equal(await RunAsync("contract", _directory.CreateSubdirectory("qemu").FullName), await RunAsync("contract"));
    }

    private async Task<string[]> RunAsync(params string[] words) =>
        (await OutputAsync(words)).Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private async Task<string> OutputAsync(params string[] words)
    {
        // Blocking reads of real sockets need more threads.
        Dictionary<string, string> environment = words is ["contract", _] ? new() { ["DOTNET_ThreadPool_ForceMaxWorkerThreads"] = "8" } : [];
        CommandResult result = await Command.RunAsync(
            "dotnet", [Path.Combine(_directory.FullName, Program + ".dll"), .. words], environment, limit: TimeSpan.FromHours(1));
        Assert.True(result.ExitCode == 0, result.Stdout + result.Stderr);
        return result.Stdout;
    }
}
