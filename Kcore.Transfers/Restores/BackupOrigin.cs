using Kcore.Transfers.Offsite;

namespace Kcore.Transfers.Restores;

/// <summary>What <c>--from</c> names: the directory of all VMs, the directory of one VM, any file of one backup, or a repository.</summary>
/// <param name="From">A path, the URL of a share, or the address of <see cref="Repository"/>.</param>
public sealed record BackupOrigin(string From)
{
    public ResticRepository? Repository { get; init; }

    /// <summary>Null if <see cref="From"/> needs none, or if the cluster has it.</summary>
    public string? SharePassword { get; init; }

    /// <summary>The file with the secret of the repository or the share, for suggested commands.</summary>
    public string? PasswordFile { get; init; }

    /// <summary>The schedule that the user has named instead of the path, for suggested commands.</summary>
    public string? Schedule { get; init; }
}
