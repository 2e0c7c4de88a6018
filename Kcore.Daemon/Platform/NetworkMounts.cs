using System.Collections.Immutable;
using System.Globalization;

namespace Kcore.Daemon.Platform;

/// <summary>Reads the servers of network file systems from the lines of proc_pid_mountinfo(5). Pure.</summary>
internal static class NetworkMounts
{
    /// <summary>The option in which the clients for NFS and SMB show the address that the name of the server had.</summary>
    private const string AddressOption = "addr=";

    /// <inheritdoc cref="IDrives.ServerOf"/>
    public static ImmutableArray<string> ServerOf(ulong fileSystem, IEnumerable<string> mounts)
    {
        // The third field is the device. A dash precedes the last three: the type, the source and the options.
        string device = string.Create(CultureInfo.InvariantCulture, $"{fileSystem >> 32}:{fileSystem & uint.MaxValue}");
        string[]? fields = mounts.Select(line => line.Split(' ')).FirstOrDefault(line => line.Length > 2 && line[2] == device);
        string[] tail = [.. (fields ?? []).SkipWhile(field => field != "-").Skip(1)];
        if (tail.Length < 3)
        {
            return [];
        }

        string? host = HostOf(type: tail[0], source: tail[1]);
        if (host is null)
        {
            return [];
        }

        IEnumerable<string> addresses = tail[2].Split(',')
            .Where(option => option.StartsWith(AddressOption, StringComparison.Ordinal))
            .Select(option => option[AddressOption.Length..]);
        return [.. addresses.Prepend(host).Where(name => name.Length > 0).Distinct(StringComparer.Ordinal)];
    }

    /// <returns>Null for local file systems, and for those that are spread over several servers, such as CephFS.</returns>
    private static string? HostOf(string type, string source) => type switch
    {
        "nfs" or "nfs4" => HostBeforePath(source),
        "fuse.sshfs" => HostBeforePath(source[(source.IndexOf('@', StringComparison.Ordinal) + 1)..]),
        "cifs" or "smb3" => source.TrimStart('/').Split('/')[0],
        _ => null,
    };

    /// <param name="source">Such as <c>nas:/export</c> or <c>[fd00::1]:/export</c>.</param>
    private static string HostBeforePath(string source) => source.StartsWith('[') ? source[1..].Split(']')[0] : source.Split(':')[0];
}
