using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>A .deb file of Kcore on this machine.</summary>
/// <param name="Architecture">As dpkg names it, such as <c>amd64</c>.</param>
/// <param name="Programs">A digest of kctl and kcored.</param>
/// <param name="FeatureLevel">0 if the package states none.</param>
internal sealed record DebianPackage(string Path, string Version, string Architecture, string? Programs, int FeatureLevel)
{
    /// <exception cref="ProblemException">The file is not a package of Kcore.</exception>
    public static DebianPackage Read(string path, Surroundings around)
    {
        Open(path).Dispose();
        return HostShell.Local(around).Ask(["package", path]) is { } fields
            && (fields["name"], fields["version"], fields["architecture"]) is ("kcore", { } version, { } architecture)
            ? new DebianPackage(path, version, architecture, fields["programs"], fields.Number("level") ?? 0)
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

    /// <summary>Refuses a downgrade unless the package understands all that a host may have stored. Each new format raises the feature level.</summary>
    /// <param name="subject">The host in messages.</param>
    /// <param name="version">The version that last ran there.</param>
    /// <param name="level">The feature level of that version.</param>
    /// <exception cref="ProblemException">The downgrade is not safe.</exception>
    public void CheckCanReplace(string subject, string version, int level)
    {
        if (FeatureLevel < level)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"version {Version} is older than version {version} of {subject}, and this downgrade is not safe",
                [
                    $"the package has feature level {FeatureLevel}, so it cannot read all that level {level} has stored",
                    "nothing was changed",
                ],
                Remedy.ListVersions));
        }
    }
}
