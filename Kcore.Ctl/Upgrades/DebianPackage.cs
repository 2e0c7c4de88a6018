using System.Text;
using Kcore.Client;

namespace Kcore.Ctl.Upgrades;

/// <summary>A .deb file of Kcore on this machine, and the shell commands that install one.</summary>
/// <param name="Architecture">As dpkg names it, such as <c>amd64</c>.</param>
internal sealed record DebianPackage(string Path, string Version, string Architecture)
{
    /// <exception cref="ProblemException">The file is not a package of Kcore.</exception>
    public static DebianPackage Read(string path, Surroundings around)
    {
        Open(path).Dispose();
        using var fields = new MemoryStream();
        var call = new ProgramCall("dpkg-deb", ["--show", "--showformat=${Package} ${Version} ${Architecture}", "--", path], Stream.Null) { Output = fields };
        return around.Run(call) == 0 && Encoding.UTF8.GetString(fields.ToArray()).Split(' ') is ["kcore", var version, var architecture]
            ? new DebianPackage(path, version, architecture)
            : throw CommandFailure.Invalid($"{path} is not a Debian package of Kcore");
    }

    /// <exception cref="ProblemException">The file cannot be read.</exception>
    public static Stream Open(string path)
    {
        try
        {
            return File.OpenRead(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw CommandFailure.Invalid($"{path} cannot be read: {e.Message}");
        }
    }

    /// <summary>
    /// Returns shell commands to which the package is appended. A host that was just booted often has no package lists, or is installing updates. So the
    /// lists are updated, and the commands wait for the locks of apt and dpkg. An edited configuration file of an earlier version stays as it is.
    /// </summary>
    /// <param name="isWitness">A witness does not get the recommended programs for VMs and tunnels.</param>
    public static string Install(bool isWitness) =>
        """export DEBIAN_FRONTEND=noninteractive; while LC_ALL=C apt-get update 2>&1 | grep -q "get lock"; do sleep 2; done; """
        + "apt-get install --yes -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold"
        + (isWitness ? " --no-install-recommends" : "");

    /// <summary>Returns shell commands that install the package on their standard input.</summary>
    public static string InstallFromInput(bool isWitness) =>
        $"""f=$(mktemp --suffix=.deb) && cat >"$f" && chmod 644 "$f" && ({Install(isWitness)} "$f") </dev/null >&2; code=$?; rm -f "$f"; exit $code""";
}
