using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Downloads the packages of an upgrade through a host that uses the apt repository. The files last until the object is disposed.</summary>
internal sealed class AptRepository(Surroundings around) : IDisposable
{
    private DirectoryInfo? _directory;

    /// <summary>Returns a package for each architecture of the hosts. All have the same version.</summary>
    /// <param name="version">Null is the newest one.</param>
    /// <exception cref="ProblemException">No host uses the repository, or it lacks the version.</exception>
    public ImmutableArray<DebianPackage> Download(ClusterHosts cluster, ImmutableArray<UpgradeHost> hosts, string? version)
    {
        UpgradeHost source = hosts.FirstOrDefault(h => h.HasRepository) ?? throw CommandFailure.Invalid(
            "--package is required, because no host has the apt source /etc/apt/sources.list.d/kcore.sources",
            Remedy.Run("kctl help cluster upgrade"));
        List<DebianPackage> packages = [];
        foreach (string architecture in hosts.Select(h => h.Architecture).Distinct(StringComparer.Ordinal))
        {
            packages.Add(Download(cluster.ShellOf(source.Node), architecture, packages.FirstOrDefault()?.Version ?? version));
        }

        string found = packages[0].Version;
        return version is null && hosts.FirstOrDefault(h => DebianVersion.IsLower(found, than: h.Node.Version)) is { } newer
            ? throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"the newest version of the repository is {found}, which is older than version {newer.Node.Version} of node {newer.Name}",
                ["a downgrade needs --to"],
                Remedy.Run($"kctl cluster upgrade --to {found} --dry-run")))
            : [.. packages];
    }

    /// <summary>Returns one package, through a host that uses the repository.</summary>
    /// <exception cref="ProblemException">The download has failed.</exception>
    public DebianPackage Download(HostShell shell, string architecture, string? version)
    {
        _directory ??= Directory.CreateTempSubdirectory("kctl-");
        string path = Path.Combine(_directory.FullName, $"{Guid.NewGuid():N}.deb");
        int code;
        using (FileStream file = File.Create(path))
        {
            code = shell.Run(["download", architecture, version ?? ""], output: file);
        }

        around.Interrupted.ThrowIfCancellationRequested();
        return code == 0 ? DebianPackage.Read(path, around) : throw new CommandFailure(new Problem(
            ErrorCode.FailedPrecondition,
            $"{shell.Subject} cannot download {(version is null ? "Kcore" : $"version {version}")} for {architecture}; the output of apt is above",
            ["apt-cache madison kcore lists the versions of the repository", "--package installs a file instead, such as one in /var/lib/kcore/packages"],
            null));
    }

    public void Dispose() => _directory?.Delete(recursive: true);
}
