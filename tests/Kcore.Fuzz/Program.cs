using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Xml.Linq;
using Kcore.Fuzz.Targets;
using Kcore.TestKit;

namespace Kcore.Fuzz;

/// <summary>Entry point: <see cref="FuzzOptions.Description"/>.</summary>
internal static class Program
{
    private static readonly TimeSpan HangAfter = TimeSpan.FromMinutes(1);

    private static readonly Func<FuzzTarget>[] Targets =
    [
        .. GossipTargets.All,
        .. RaftTargets.All,
        .. StoreTargets.All,
        .. PeerTargets.All,
        .. MeshTargets.All,
        .. KeyTargets.All,
        .. CatalogTargets.All,
        .. AllocatorTargets.All,
        .. KernelTargets.All,
        .. ApiTargets.All,
        .. CtlTargets.All,
        .. BackupTargets.All,
        .. ImageTargets.All,
        .. ImportTargets.All,
        .. HardwareTargets.All,
        .. VmTargets.All,
        .. TofuTargets.All,
    ];

    public static int Main(string[] arguments)
    {
        FuzzOptions options = ProgramArguments.Read(arguments, FuzzOptions.Description, line => new FuzzOptions(line), usageCode: 64);
        FuzzTarget[] targets = [.. Targets.Select(make => make()).Where(options.Wants)];
        if (targets.Length == 0)
        {
            Console.Error.WriteLine($"No target's name contains '{options.Filter}'.");
            return 64;
        }

        FillCastCache();
        long start = Stopwatch.GetTimestamp();
        FuzzResult[] results = Run(targets, options);
        Print(results, options, Stopwatch.GetElapsedTime(start));
        if (options.Trx is { } path)
        {
            Trx(results).Save(path);
        }

        return results.Any(result => result.Failure is not null) ? 1 : 0;
    }

    /// <summary>
    /// The runtime's cache of casts grows to 96 KiB at a moment that depends on the addresses of types. That would count as an allocation
    /// of the current case.
    /// </summary>
    private static void FillCastCache()
    {
        Type[] types = [.. typeof(object).Assembly.ExportedTypes.Take(200)];
        _ = types.Sum(type => types.Count(type.IsAssignableFrom));
    }

    private static FuzzResult[] Run(FuzzTarget[] targets, FuzzOptions options)
    {
        ConcurrentBag<FuzzResult> results = [];
        ConcurrentDictionary<string, Fuzzer> running = new();
        using var watch = new Timer(_ => EndIfHung(running.Values), null, HangAfter, TimeSpan.FromSeconds(5));
        TimeSpan each = options.Time is { } time ? time * Math.Min(options.Jobs, targets.Length) / targets.Length : TimeSpan.MaxValue;
        Parallel.ForEach(
            Partitioner.Create(targets.OrderByDescending(target => target.Cost), EnumerablePartitionerOptions.NoBuffering),
            new ParallelOptions { MaxDegreeOfParallelism = options.Jobs },
            target =>
            {
                var fuzzer = new Fuzzer(target, options.Seed);
                running[target.Name] = fuzzer;
                FuzzResult result = fuzzer.Run(Math.Max(1, options.Cases / target.Cost), each);
                running.TryRemove(target.Name, out _);
                results.Add(result);
                if (result.Failure is { } failure)
                {
                    Console.WriteLine($"FAILED {target.Name}: {failure}");
                }
            });
        return [.. results.OrderBy(result => result.Target, StringComparer.Ordinal)];
    }

    private static void EndIfHung(IEnumerable<Fuzzer> running)
    {
        foreach (Fuzzer fuzzer in running)
        {
            (byte[] input, TimeSpan since) = fuzzer.Current;
            if (since > HangAfter)
            {
                Console.WriteLine($"FAILED {fuzzer.Name}: does not end: {Convert.ToHexStringLower(input)}");
                Environment.Exit(1);
            }
        }
    }

    private static void Print(FuzzResult[] results, FuzzOptions options, TimeSpan took)
    {
        Console.WriteLine($"{"target",-28} {"cases",10} {"accepted",9} {"shapes",7} {"allocated",10} {"slowest",10} {"took",8}");
        foreach (FuzzResult result in results)
        {
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{result.Target,-28} {result.Cases,10} {100.0 * result.Accepted / Math.Max(1, result.Cases),8:0.0}% {result.Shapes,7} {result.AllocatedMax,8} B {result.Slowest.TotalMilliseconds,7:0.00} ms {result.Took.TotalSeconds,6:0.0} s"));
        }

        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{results.Sum(result => result.Cases)} cases against {results.Length} targets, seed {options.Seed}, {took.TotalSeconds:0.0} s, {results.Count(result => result.Failure is not null)} failed"));
    }

    private static XDocument Trx(FuzzResult[] results) => new(new XElement(
        "TestRun",
        results.Select(result => new XElement(
            "UnitTestResult",
            new XAttribute("testName", "fuzz " + result.Target),
            new XAttribute("outcome", result.Failure is null ? "Passed" : "Failed"),
            result.Failure is null ? null : new XElement("Message", result.Failure)))));
}
