namespace Kcore.TestKit.Lan;

/// <summary>Runs a program as if certain files were not installed on the machine.</summary>
internal static class AbsentFiles
{
    // `ip netns exec` starts the program in a mount namespace. The script mounts an overlay over the directory of each path and deletes the path there.
    // Other programs see no change. A directory only becomes empty, because an overlay would hide mounts such as /usr/share/dotnet.
    private const string Script = """
        set -e
        scratch=$1
        shift
        mount -t tmpfs none "$scratch"
        while [ "$1" != -- ]; do
          if [ -d "$1" ]; then mount -t tmpfs none "$1"; shift; continue; fi
          if [ -c "$1" ]; then mount --bind /dev/null "$1"; shift; continue; fi
          layer=$(mktemp -d -p "$scratch")
          mkdir "$layer/upper" "$layer/work"
          directory=$(dirname "$1")
          mount -t overlay -o "lowerdir=$directory,upperdir=$layer/upper,workdir=$layer/work" none "$directory"
          rm -r "$1"
          shift
        done
        shift
        exec "$@"
        """;

    /// <summary>Returns the command line to pass to <c>ip netns exec</c>.</summary>
    /// <param name="paths">Absolute, and present on this machine.</param>
    /// <param name="scratch">An existing directory that nothing else uses.</param>
    public static IEnumerable<string> For(IReadOnlyList<string> paths, string scratch, IReadOnlyList<string> command) =>
        ["sh", "-c", Script, "sh", scratch, .. paths, "--", .. command];
}
