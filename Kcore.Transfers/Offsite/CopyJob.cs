using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>Copies the backups of VMs from a directory to another site. The failure of one VM does not stop the others.</summary>
public sealed record CopyJob(string Directory, ImmutableArray<VmIdentity> Vms, ResticRepository Repository)
{
    /// <inheritdoc cref="ScheduleSettings.CopyKeepDays"/>
    public int? KeepDays { get; init; }

    /// <summary>As <see cref="BackupSeries.Name"/>. <see cref="KeepDays"/> applies only to the copies of this series.</summary>
    public string? Series { get; init; }

    /// <summary>Whether each copy reads a sample of the repository, and not only one copy a day.</summary>
    public bool Checks { get; init; }

    /// <summary>Whether the caller knows of an earlier copy to this address. A missing repository is then not created.</summary>
    public bool Continues { get; init; }

    /// <summary>When the latest backups were begun, by VM. An older folder is not copied, because it would hide newer copies.</summary>
    public ImmutableDictionary<string, DateTimeOffset>? Latest { get; init; }

    /// <exception cref="ProblemException">The repository cannot be opened, or is damaged.</exception>
    public ImmutableArray<CopiedVm> Run(TransferContext context) =>
        new CopyRun(context, this with { Directory = ShareMount.PathOf(context, Directory) }).Run();
}

/// <param name="AddedBytes">The data that the repository did not have yet.</param>
public sealed record CopiedVm(string Vm, long AddedBytes, Problem? Problem);
