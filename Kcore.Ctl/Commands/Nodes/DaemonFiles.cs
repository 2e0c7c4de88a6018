using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>Changes files that configure the daemon of this host, so that the daemon runs afterwards.</summary>
internal static class DaemonFiles
{
    /// <summary>Writes the files, and restarts the daemon if one has changed. After a failure, all files are as before.</summary>
    /// <param name="wanted">The text of each file, by its path below <c>/etc</c>. Null removes the file.</param>
    /// <exception cref="CommandFailure">A file cannot be written, or the daemon does not start.</exception>
    public static void Apply(Surroundings around, IReadOnlyDictionary<string, string?> wanted)
    {
        Dictionary<string, string?> former = Replace(around, wanted);
        if (former.Count == 0 || Restart(around))
        {
            return;
        }

        Replace(around, former);
        string outcome = Restart(around)
            ? "kcored runs with its former settings again"
            : "kcored does not start with its former settings either";
        throw new CommandFailure(new Problem(
            ErrorCode.FailedPrecondition,
            "kcored does not start with the new settings",
            [.. former.Keys.Select(file => $"{Path.Combine(around.Etc, file)} is as before"), outcome],
            Remedy.Run("journalctl -u kcored -n 20")));
    }

    /// <returns>The former texts of the files that have changed.</returns>
    private static Dictionary<string, string?> Replace(Surroundings around, IReadOnlyDictionary<string, string?> wanted)
    {
        var former = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach ((string file, string? text) in wanted)
        {
            string path = Path.Combine(around.Etc, file);
            try
            {
                string? before = File.Exists(path) ? File.ReadAllText(path) : null;
                if (before != text)
                {
                    Write(path, text);
                    former[file] = before;
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                Replace(around, former);
                string advice = e is UnauthorizedAccessException ? " Run the command as root" : "";
                throw new CommandFailure(
                    new Problem(ErrorCode.PermissionDenied, $"{path} cannot be written: {e.Message}{advice}", [], null));
            }
        }

        return former;
    }

    /// <summary>Renames a complete file into place, because a full disk could otherwise leave half a setting.</summary>
    private static void Write(string path, string? text)
    {
        if (text is null)
        {
            File.Delete(path);
            return;
        }

        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        DurableFile.WriteUnflushed(path, text);
    }

    /// <summary>The unit has the type <c>notify</c>, so the restart succeeds only after the daemon has accepted its settings.</summary>
    private static bool Restart(Surroundings around) =>
        around.Run(new ProgramCall("systemctl", ["daemon-reload"], Stream.Null)) == 0
        && around.Run(new ProgramCall("systemctl", ["restart", "kcored.service"], Stream.Null)) == 0;
}
