using System.Collections.Immutable;
using System.Globalization;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Faults;

/// <summary>Moves the calendar of one node with libfaketime. Monotonic clocks and the times of files stay true.</summary>
public static class WrongClock
{
    private const string Shared = "FAKETIME_SHARED";

    /// <summary>Null if Debian's package libfaketime is not installed.</summary>
    public static string? Library { get; } = Directory.GetDirectories("/usr/lib", "*-linux-gnu")
        .Select(directory => Path.Combine(directory, "faketime", "libfaketimeMT.so.1")).FirstOrDefault(File.Exists);

    /// <summary>Returns the <see cref="DaemonSettings.Variables"/> for a node whose clock can be moved. It is right at first.</summary>
    public static async Task<ImmutableDictionary<string, string>> PrepareAsync(LanNode node)
    {
        Set(node, TimeSpan.Zero);

        // Otherwise each process would create shared memory of its own, and leave it behind.
        string shared = await Command.OutputAsync("env", $"LD_PRELOAD={Library}", "env", "printenv", Shared);
        return new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["LD_PRELOAD"] = Library ?? throw new InvalidOperationException("libfaketime is not installed"),
            ["FAKETIME_TIMESTAMP_FILE"] = OffsetOf(node),
            [Shared] = shared.Trim(),
            ["FAKETIME_NO_CACHE"] = "1",
            ["FAKETIME_ONLY_CMDS"] = "kcored,kctl",
            ["FAKETIME_DONT_FAKE_MONOTONIC"] = "1",
            ["FAKETIME_FORCE_MONOTONIC_FIX"] = "0",
            ["NO_FAKE_STAT"] = "1",
        }.ToImmutableDictionary(StringComparer.Ordinal);
    }

    public static void Set(LanNode node, TimeSpan offset)
    {
        File.WriteAllText(OffsetOf(node) + ".new", offset.TotalSeconds.ToString("+0;-0", CultureInfo.InvariantCulture) + "\n");
        File.Move(OffsetOf(node) + ".new", OffsetOf(node), overwrite: true);
    }

    /// <summary>Deletes the shared memory of a node whose processes have ended.</summary>
    public static void Release(LanNode node)
    {
        if (node.Settings.Variables.GetValueOrDefault(Shared)?.Split(' ') is [['/', .. var semaphore], var memory])
        {
            Array.ForEach([$"/dev/shm/sem.{semaphore}", $"/dev/shm{memory}"], File.Delete);
        }
    }

    private static string OffsetOf(LanNode node) => Path.Combine(node.Directory, "clock-offset");
}
