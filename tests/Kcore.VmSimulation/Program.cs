using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Transitions;
using Kcore.VmSimulation.Workload;

namespace Kcore.VmSimulation;

/// <summary>Runs seeds, and prints each violation. README.md has the details.</summary>
internal static class Program
{
    private static async Task<int> Main(string[] arguments)
    {
        // Continue on the only thread of the pool.
        await Task.Yield();
        switch (arguments)
        {
            case ["replay", var word] when int.TryParse(word, out int seed):
                return await RunAsync(seed, 1, 1, Console.Out);
            case ["run" or "survey", var from, var number] when int.TryParse(from, out int first) && int.TryParse(number, out int count):
                return await RunAsync(first, count, arguments[0] == "run" ? 1 : count, null);
            case ["transitions"]:
                return await TransitionScenes.PrintAsync(Console.Out);
            case ["disk-moves"]:
                return await DiskMoveSteps.RunAsync(Console.Out);
            case ["contract", .. var directory]:
                return await (directory is [] ? QemuContract.RunSimulatedAsync() : QemuContract.RunRealAsync(directory[0]));
            default:
                await Console.Error.WriteLineAsync(
                    "usage: run FIRST COUNT | survey FIRST COUNT | replay SEED | transitions | disk-moves | contract [DIRECTORY]");
                return 64;
        }
    }

    private static async Task<int> RunAsync(int first, int count, int mostViolations, TextWriter? journal)
    {
        (int seeds, int violations, long steps, long writes) = (0, 0, 0, 0);
        var done = Enum.GetValues<Command>().ToDictionary(command => command, _ => 0);
        var reached = Enum.GetValues<Situation>().ToDictionary(situation => situation, _ => 0);
        for (; seeds < count && violations < mostViolations; seeds++)
        {
            using var story = new Story(first + seeds, journal);
            await story.RunAsync();
            (steps, writes) = (steps + story.Scheduler.Steps, writes + story.Writes.FlushedWrites);
            story.Users.Done.ForEach(command => done[command]++);
            Array.ForEach([.. story.Coverage.Reached], situation => reached[situation]++);
            string? violation = story.Scheduler.Violation ?? await LinkTwin.CompareAsync(first + seeds, journal);
            if (violation is not null)
            {
                violations++;
                Console.WriteLine($"seed {first + seeds}: {violation.Split('\n')[0]}");
            }
        }

        Console.WriteLine("seeds that reach: " + string.Join(", ", reached.Select(situation => $"{situation.Value} {situation.Key}")));
        Console.WriteLine("successful commands: " + string.Join(", ", done.Select(command => $"{command.Value} {command.Key}")));
        Console.WriteLine($"{seeds} seeds, {steps} steps, {writes} flushed writes, {violations} violations");
        return violations == 0 ? 0 : 1;
    }
}
