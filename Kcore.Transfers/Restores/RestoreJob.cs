using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Transfers.Restores;

/// <summary>Creates VMs from backups, or gives them the disks of backups. <see cref="Restoration"/> runs it.</summary>
/// <param name="Vms">Empty if the origin names one VM, and with <see cref="IsAll"/>.</param>
public sealed record RestoreJob(BackupOrigin Origin, ImmutableArray<string> Vms)
{
    /// <summary>Whether the latest state of the cluster is restored. VMs that exist are then no error.</summary>
    public bool IsAll { get; init; }

    /// <inheritdoc cref="RestoreBackupRequest.As"/>
    public string? As { get; init; }

    /// <inheritdoc cref="RestoreBackupRequest.Backup"/>
    public string? Backup { get; init; }

    public bool IsStopped { get; init; }

    /// <summary>Null means the serving node. With <see cref="IsAll"/>, and on a witness, it spreads the VMs over all nodes.</summary>
    public string? TargetNode { get; init; }

    /// <inheritdoc cref="RestoreBackupRequest.StorageName"/>
    public string? Storage { get; init; }

    /// <summary>The networks of the NICs, in their order. Empty keeps those of the backup.</summary>
    public ImmutableArray<string> Networks { get; init; } = [];

    /// <summary>Bytes per second. Null is no limit.</summary>
    public long? Limit { get; init; }

    /// <inheritdoc cref="RestoreBackupRequest.Replace"/>
    public bool Replaces { get; init; }

    /// <inheritdoc cref="RollbackRequest.Force"/>
    public bool Forces { get; init; }

    /// <inheritdoc cref="RestoreBackupRequest.OtherMachine"/>
    public bool AcceptsOtherMachine { get; init; }

    /// <inheritdoc cref="RestoreBackupRequest.OwnerIsOff"/>
    public bool OwnerIsOff { get; init; }

    /// <summary>Returns the options of <c>kctl restore vm</c> for this job, each after a space.</summary>
    internal string Options() => string.Join(' ', (string[])
    [
        "",
        .. As is null ? [] : (string[])["--as", As],
        .. TargetNode is null ? [] : (string[])["--target-node", TargetNode],
        .. Storage is null ? [] : (string[])["--storage", Storage],
        .. Networks.SelectMany(network => (string[])["--network", network]),
        .. Limit is null ? [] : (string[])["--limit", $"{Limit / 1024}K"],
        .. Flag("--stopped", IsStopped),
        .. Flag("--replace", Replaces),
        .. Flag("--force", Forces),
        .. Flag("--other-machine", AcceptsOtherMachine),
        .. Flag("--owner-is-off", OwnerIsOff),
    ]);

    private static string[] Flag(string name, bool isSet) => isSet ? [name] : [];
}
