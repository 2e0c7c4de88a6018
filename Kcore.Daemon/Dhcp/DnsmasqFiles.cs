using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// The runtime files of one daemon's dnsmasq servers: <c>NAME.VERSION.conf</c>, <c>NAME.hosts</c>, <c>NAME.settings</c>, <c>NAME.leases</c> and
/// <c>NAME.log</c>. NAME is the name of the network, which contains no dot. The resolver also has the directory <c>NAME.names</c>.
/// </summary>
internal sealed class DnsmasqFiles(string directory)
{
    private const int LogBytesMax = 256 * 1024, LogLinesKept = 200;

    public string Directory => directory;

    public string HostsOf(string network) => Path.Combine(directory, network + ".hosts");

    public string NamesOf(string server) => Path.Combine(directory, server + ".names");

    public string SettingsOf(string network) => Path.Combine(directory, network + ".settings");

    public string LeasesOf(string network) => Path.Combine(directory, network + ".leases");

    public string LogOf(string network) => Path.Combine(directory, network + ".log");

    public string ConfigurationOf(string network, string version) => Path.Combine(directory, $"{network}.{version}.conf");

    /// <summary>The networks that have a file in the directory.</summary>
    public IReadOnlySet<string> Networks() => System.IO.Directory.Exists(directory)
        ? System.IO.Directory.EnumerateFiles(directory).Select(f => Path.GetFileName(f).Split('.')[0]).ToHashSet(StringComparer.Ordinal)
        : [];

    public static string? Read(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Replaces the file atomically, because dnsmasq may be reading it.</summary>
    /// <exception cref="IOException">The directory does not exist and cannot be created, or the disk is full.</exception>
    public void Write(string path, params ReadOnlySpan<string> parts)
    {
        System.IO.Directory.CreateDirectory(directory);
        DurableFile.WriteUnflushed(path, string.Concat(parts), DurableFile.ForAllToRead);
    }

    /// <summary>Cuts a long log to its last lines, because /run is memory. The file stays the same, so dnsmasq keeps appending.</summary>
    public void TrimLog(string network)
    {
        if (new FileInfo(LogOf(network)) is { Exists: true, Length: > LogBytesMax, FullName: var log })
        {
            string[] last = [.. File.ReadLines(log).TakeLast(LogLinesKept)];
            File.WriteAllLines(log, last);
        }
    }

    /// <summary>Removes configurations of other versions. They belong to servers that have ended.</summary>
    public void RemoveOtherVersions(string network, string current)
    {
        foreach (string file in System.IO.Directory.EnumerateFiles(directory, network + ".*.conf").Where(f => f != current))
        {
            File.Delete(file);
        }
    }

    /// <summary>Removes all files of a network. Also removes the directory if it is then empty, so that an unused node keeps no files.</summary>
    public void Remove(string network)
    {
        if (!System.IO.Directory.Exists(directory))
        {
            return;
        }

        if (System.IO.Directory.Exists(NamesOf(network)))
        {
            System.IO.Directory.Delete(NamesOf(network), recursive: true);
        }

        foreach (string file in System.IO.Directory.EnumerateFiles(directory, network + ".*"))
        {
            File.Delete(file);
        }

        if (!System.IO.Directory.EnumerateFileSystemEntries(directory).Any())
        {
            System.IO.Directory.Delete(directory);
        }
    }

    /// <summary>True if an unprivileged process can reach the files. This requires the execute permission for others on every parent directory.</summary>
    public bool IsOpenToAll()
    {
        for (DirectoryInfo? d = new(Path.GetFullPath(directory)); d is not null; d = d.Parent)
        {
            if (d.Exists && !d.UnixFileMode.HasFlag(UnixFileMode.OtherExecute))
            {
                return false;
            }
        }

        return true;
    }
}
