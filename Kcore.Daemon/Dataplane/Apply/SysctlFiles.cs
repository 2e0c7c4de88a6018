using System.Collections.Frozen;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>Reads and writes kernel settings as files. /proc/sys/net shows the network namespace of the thread that opens a file.</summary>
internal sealed class SysctlFiles(HomeNamespace home, SysctlJournal journal)
{
    private const string Root = "/proc/sys/";

    /// <summary>Returns the values of the settings. Settings that do not exist in this kernel, or whose device does not exist, are left out.</summary>
    public Dictionary<string, string> Read(IReadOnlyCollection<string> paths) => home.Run(() =>
    {
        Dictionary<string, string> values = new(StringComparer.Ordinal);
        foreach (string path in paths)
        {
            if (ReadFile(path) is { } value)
            {
                values[path] = value;
            }
        }

        return values;
    });

    /// <summary>The values of the changed settings before Kcore changed them.</summary>
    public FrozenDictionary<string, string> Remembered => journal.Before.ToFrozenDictionary(b => b.Key, b => b.Value.Before, StringComparer.Ordinal);

    /// <summary>Clears the journal, so that no setting is restored any more.</summary>
    public void ForgetAll() => journal.Clear();

    private static string? ReadFile(string path)
    {
        try
        {
            // Most hosts lack the setting of br_netfilter, and an exception would cost more than the rest of a repair.
            return File.Exists(Root + path) ? File.ReadAllText(Root + path).Trim() : null;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <exception cref="IOException">The kernel refused the value, or /proc/sys is read-only.</exception>
    /// <exception cref="UnauthorizedAccessException">The daemon does not run as root.</exception>
    public void Write(Sysctl sysctl) => home.Run(() =>
    {
        if (sysctl.Device is null && ReadFile(sysctl.Path) is { } before)
        {
            journal.Remember(sysctl.Path, new SysctlMemory(journal.Before.GetValueOrDefault(sysctl.Path)?.Before ?? before, sysctl.Value));
        }

        // Linux removes IPv6 and its settings from a device whose MTU is below 1280. A kernel without IPv6 has none at all.
        bool disablesIpv6 = sysctl.Value == "1" && sysctl.Path.EndsWith("/disable_ipv6", StringComparison.Ordinal);
        if (disablesIpv6 && !File.Exists(Root + sysctl.Path))
        {
            return true;
        }

        WriteFile(sysctl.Path, sysctl.Value);
        return true;
    });

    /// <inheritdoc cref="Write"/>
    public void Restore(string path) => home.Run(() =>
    {
        if (journal.Before.GetValueOrDefault(path) is { } memory && ReadFile(path) == memory.Ours)
        {
            WriteFile(path, memory.Before);
        }

        journal.Forget(path);
        return true;
    });

    // The value must be written to the existing file with a single write.
    private static void WriteFile(string path, string value)
    {
        using FileStream file = new(Root + path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        file.Write(System.Text.Encoding.ASCII.GetBytes(value));
    }
}
