using System.Globalization;
using System.Net;

namespace Kcore.Daemon.Dhcp;

/// <summary>The order of the lines in a file. dnsmasq answers a reverse lookup with the first name of the address.</summary>
internal enum HostLineKind
{
    Guest,
    Alias,
    Group,
}

/// <summary>A line of a hosts(5) file.</summary>
/// <param name="Names">Separated by spaces.</param>
internal sealed record HostLine(IPAddress Address, HostLineKind Kind, string Names);

/// <summary>Distributes the lines of hosts(5) over small files, and records which files have changed. This class does no I/O.</summary>
/// <remarks>
/// All lines of an address are in one file. dnsmasq drops a repeated pair of name and address, and keeps one reverse name for each
/// address (add_hosts_entry in its cache.c). Across files, it would not restore either when the first one is removed.
/// </remarks>
internal sealed class HostsTable
{
    /// <summary>With 5,000 guests, a file has five lines. Each file occupies a page of memory in /run.</summary>
    public const int FilesMax = 1024;

    private readonly Dictionary<string, Dictionary<HostLine, int>> _files = new(StringComparer.Ordinal);

    /// <summary>The names of the files that have lines.</summary>
    public IReadOnlyCollection<string> Files => _files.Keys;

    /// <summary>The files whose lines have changed. The caller removes those that it has written.</summary>
    public HashSet<string> Changed { get; } = new(StringComparer.Ordinal);

    /// <summary>Returns null if the file has no lines.</summary>
    public string? TextOf(string file)
    {
        if (!_files.TryGetValue(file, out Dictionary<HostLine, int>? lines))
        {
            return null;
        }

        return string.Concat(lines.Keys
            .Select(line => (line.Kind, Text: $"{line.Address} {line.Names}\n"))
            .OrderBy(line => line.Kind)
            .ThenBy(line => line.Text, StringComparer.Ordinal)
            .Select(line => line.Text));
    }

    /// <summary>Adds a line (step 1) or removes it (step -1). A line stays until it was removed as often as it was added.</summary>
    public void Count(HostLine line, int step)
    {
        string file = (Hash(line.Address.GetAddressBytes(), 0) % FilesMax).ToString("x3", CultureInfo.InvariantCulture);
        if (!_files.TryGetValue(file, out Dictionary<HostLine, int>? lines))
        {
            _files[file] = lines = [];
        }

        if (CountIn(lines, line, step))
        {
            Changed.Add(file);
        }

        if (lines.Count == 0)
        {
            _files.Remove(file);
        }
    }

    /// <summary>Changes a reference count. Returns true if the key was added or removed.</summary>
    public static bool CountIn<TKey>(Dictionary<TKey, int> counts, TKey key, int step)
        where TKey : notnull
    {
        int before = counts.GetValueOrDefault(key);
        if (before + step == 0)
        {
            return counts.Remove(key);
        }

        counts[key] = before + step;
        return before == 0;
    }

    /// <summary>A multiplicative hash. Unlike those of .NET, it is the same in each process, so a restart changes no file.</summary>
    public static uint Hash(ReadOnlySpan<byte> bytes, uint seed)
    {
        const uint GoldenRatio = 0x9E3779B1;
        uint hash = seed;
        foreach (byte value in bytes)
        {
            hash = unchecked((hash ^ value) * GoldenRatio);
            hash ^= hash >> 15;
        }

        return hash;
    }
}
