using System.Collections.Immutable;
using System.IO.Enumeration;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>Reads the files that Debian's nftables.service loads.</summary>
/// <param name="root">The directory that contains etc and run.</param>
internal sealed class NftablesService(string root)
{
    private const int FilesMax = 64;

    /// <summary>Larger files are lists of addresses.</summary>
    private const int BytesMax = 256 * 1024;

    /// <summary>Returns nftables.conf and the files that it includes, by their paths. Empty if the service is neither enabled nor active.</summary>
    public ImmutableArray<(string Path, NftablesFile File)> Read()
    {
        // systemd keeps a dangling link in its runtime directory for each active unit.
        if (!Matches("/etc/systemd/system/*.wants/nftables.service").Any() && !Matches("/run/systemd/units/invocation:nftables.service").Any())
        {
            return [];
        }

        List<(string Path, NftablesFile File)> files = [];
        Queue<string> waiting = new(["/etc/nftables.conf"]);
        while (files.Count < FilesMax && waiting.TryDequeue(out string? path))
        {
            if (!files.Exists(f => f.Path == path) && Text(root + path) is { } text)
            {
                files.Add((path, NftablesFile.Read(text)));

                // nft looks for a relative path in /etc. For one that starts with a dot, it uses the working directory, which is the root.
                foreach (string included in files[^1].File.Includes.SelectMany(i => Matches(i.StartsWith('/') || i.StartsWith('.') ? i : $"/etc/{i}")))
                {
                    waiting.Enqueue(included);
                }
            }
        }

        return [.. files];
    }

    /// <summary>Returns the existing paths that match a pattern with wildcards in any part.</summary>
    private IEnumerable<string> Matches(string pattern) => pattern.Split('/', StringSplitOptions.RemoveEmptyEntries).Where(part => part != ".").Aggregate(
        (IEnumerable<string>)[""],
        (folders, part) => folders.SelectMany(folder => Names(folder, part).Select(name => $"{folder}/{name}")).Take(FilesMax));

    private string[] Names(string folder, string pattern)
    {
        try
        {
            return pattern == ".." ? [pattern] :
            [
                .. Directory.EnumerateFileSystemEntries($"{root}{folder}/").Select(path => Path.GetFileName(path))
                    .Where(name => name[0] != '.' && FileSystemName.MatchesSimpleExpression(pattern, name, ignoreCase: false)).Order(StringComparer.Ordinal),
            ];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static string? Text(string path)
    {
        try
        {
            // Pipes and devices have the length 0, and reading them could block.
            FileInfo file = File.ResolveLinkTarget(path, returnFinalTarget: true) as FileInfo ?? new FileInfo(path);
            return file.Length is > 0 and <= BytesMax ? File.ReadAllText(path) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
