using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// A running dnsmasq process of this daemon. It is identified by its command line, which names a configuration file that only this daemon uses.
/// </summary>
internal sealed record ServerProcess(int Pid, ulong StartTime, string Configuration) : RunningProcess(Pid, StartTime)
{
    public const string ConfigurationFlag = "--conf-file=";

    /// <summary>The name of the network, or <see cref="DnsResolver.Name"/>.</summary>
    public string Name => NameOf(Configuration);

    /// <summary>Returns all servers whose configuration is in the directory, oldest first. Child processes that answer over TCP are left out.</summary>
    public static IReadOnlyList<ServerProcess> FindAll(string directory)
    {
        ServerProcess[] found =
        [
            .. FindAll((_, arguments) => ConfigurationOf(arguments) is { } file && Path.GetDirectoryName(file) == directory ? file : null)
                .Select(p => new ServerProcess(p.Pid, p.StartTime, p.Found)),
        ];
        HashSet<int> pids = [.. found.Select(p => p.Pid)];
        return [.. found.Where(p => !pids.Contains(p.ParentPid())).OrderBy(p => p.StartTime).ThenBy(p => p.Pid)];
    }

    public static string NameOf(string configuration) => Path.GetFileName(configuration).Split('.')[0];

    /// <summary>Returns null if the command line is not that of a dnsmasq process with a configuration file.</summary>
    public static string? ConfigurationOf(string[] arguments) =>
        Path.GetFileName(arguments[0]) == "dnsmasq"
        && Array.Find(arguments, a => a.StartsWith(ConfigurationFlag, StringComparison.Ordinal)) is { } flag
            ? flag[ConfigurationFlag.Length..]
            : null;
}
