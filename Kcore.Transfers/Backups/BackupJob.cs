using System.Collections.Immutable;
using System.Runtime.ExceptionServices;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Backups;

/// <summary>Backs up VMs to a directory of this host, or to a share. The failure of one VM does not stop the others.</summary>
/// <param name="Vms">Null means all VMs of the cluster.</param>
public sealed record BackupJob(string Directory, ImmutableArray<string>? Vms)
{
    /// <summary>Each node sends one VM at a time. With a <see cref="Limit"/>, only one node sends.</summary>
    private const int NodesAtOnce = 4;

    /// <summary>Allows a directory that is on the system disk and has no backups yet.</summary>
    public bool IsNew { get; init; }

    /// <summary>As <see cref="BackupSeries.Name"/>. Null means that of <see cref="Keep"/>.</summary>
    public string? Series { get; init; }

    /// <summary>Null merges nothing.</summary>
    public Retention? Keep { get; init; }

    /// <summary>Bytes per second. Null is no limit.</summary>
    public long? Limit { get; init; }

    /// <summary>Whether a <see cref="RollingCheck"/> precedes each backup.</summary>
    public bool Verifies { get; init; }

    /// <summary>Whether the files are copied to another site, so that a merge should change as little of them as it can.</summary>
    public bool IsCopied { get; init; }

    /// <exception cref="ProblemException">The directory cannot be used, no daemon answers, or the only VM has no new backup.</exception>
    public BackupOutcome Run(TransferContext context)
    {
        ImmutableArray<string> wanted = Vms ?? [.. BackupDescription.ClusterVms(context.Client).Select(vm => vm.Name)];
        ImmutableArray<VmSummary> listed = wanted.Length > 1 ? context.Client.Vms() : [];
        ILookup<string, string> nodes = listed.ToLookup(vm => vm.Name, vm => vm.Node, StringComparer.Ordinal);
        string? cluster = context.Client.GetStatus().Value.ClusterId;
        string directory = BackupDirectory.Open(ShareMount.PathOf(context, Directory), IsNew, context.Report.Warn);
        NfsLockProbe.Check(context, directory);
        List<MadeBackup> made = [];
        List<VmFailure> failed = [];
        ExceptionDispatchInfo? end = null;
        var backups = new OrderedWork<string, MadeBackup>(wanted, BackUp)
        {
            AtOnce = Limit is null ? NodesAtOnce : 1,
            Excludes = (earlier, vm) => nodes[earlier].FirstOrDefault() == nodes[vm].FirstOrDefault(),
            EndsAll = failure => !ConcernsOneVm(failure),
        };
        foreach ((string vm, Func<MadeBackup> result) in backups.Run())
        {
            try
            {
                made.Add(result());
            }
            catch (ProblemException failure) when (ConcernsOneVm(failure))
            {
                failed.Add(new VmFailure(vm, failure.Problem));
            }
            catch (Exception failure)
            {
                // The other backups must remove what they have not finished.
                end ??= ExceptionDispatchInfo.Capture(failure);
            }
        }

        end?.Throw();
        return new BackupOutcome([.. made], [.. failed]);

        MadeBackup BackUp(string vm, OutputTurn turn) =>
            new VmBackup(context with { Report = new TurnReport(context.Report, turn) }, this, vm, directory, cluster).Run();

        bool ConcernsOneVm(Exception failure) => wanted.Length > 1 && failure is ProblemException { Kind: FailureKind.Request };
    }
}

public sealed record BackupOutcome(ImmutableArray<MadeBackup> Made, ImmutableArray<VmFailure> Failed);

public sealed record VmFailure(string Vm, Problem Problem);

/// <summary>A new backup. <c>kctl backup vm -o json</c> prints these members.</summary>
/// <param name="File">The file of the disk from which the VM boots.</param>
/// <param name="Bytes">Size of its own files.</param>
/// <param name="BasedOn">Null for a complete backup.</param>
/// <param name="Damaged">The damage that was found in earlier backups. It is not based on these.</param>
public sealed record MadeBackup(string Vm, string File, long Bytes, long ReadBytes, string Consistency, string? BasedOn, string? Damaged)
{
    /// <summary>Why older backups were not merged.</summary>
    public string? NotMerged { get; init; }

    /// <summary>Number and size of all backups of the VM in the directory.</summary>
    public int Backups { get; init; }

    /// <inheritdoc cref="Backups"/>
    public long TotalBytes { get; init; }

    /// <summary>The data disks that the backup leaves out. Null if there are none.</summary>
    public ImmutableArray<string>? OmittedDisks { get; init; }

    /// <inheritdoc cref="VmDetail.InstanceId"/>
    public string? InstanceId { get; init; }
}
