using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Restores;

/// <summary>A <see cref="RestoreJob"/> that has begun. The caller restores its VMs one by one, so that the failure of one does not stop the others.</summary>
public sealed class Restoration : IDisposable
{
    private readonly RestoreJob _job;
    private readonly ReceiptWarnings _notes;
    private readonly TransferContext _context;
    private readonly BackupPlace _place;
    private readonly ClusterRestore? _cluster;

    /// <summary>With <see cref="RestoreJob.IsAll"/>, this reports the plan, and restores what belongs to no single VM.</summary>
    /// <exception cref="ProblemException">The backups cannot be read, or the options contradict each other.</exception>
    public Restoration(TransferContext context, RestoreJob job)
    {
        (_job, _notes) = (job, new ReceiptWarnings(context.Report));
        _context = context with { Report = _notes };
        Check(job);
        BackupPlace Open() => ScheduleHint.Around(_context, job, () => new BackupPlace(_context, job.Origin));
        _place = job.Vms is [var only] ? OtherBackups.For(_context, job, only).Reach(Open) : Open();
        try
        {
            _cluster = job.IsAll ? ScheduleHint.Around(_context, job, () => new ClusterRestore(_context, _notes, job, _place)) : null;
            Vms = _cluster?.Vms ?? (job.Vms.IsEmpty && _place.HasOneVm ? [.. _place.Folders()] : job.Vms);
            if (Vms.Length > 1 && (job.As ?? job.Backup) is not null)
            {
                throw ProblemException.Invalid(
                    $"{(job.As is null ? "--backup names one backup" : "--as names one clone")}, but {Vms.Length} VMs were given",
                    Remedy.Run("kctl help restore vm"));
            }

            _cluster?.Begin();
        }
        catch
        {
            _place.Dispose();
            throw;
        }
    }

    /// <summary>The names of the VMs to restore.</summary>
    public ImmutableArray<string> Vms { get; }

    /// <returns>The receipt. It repeats the warnings since the previous one.</returns>
    /// <exception cref="ProblemException">The VM was not restored.</exception>
    public Reply<VmReceipt> Run(string vm) =>
        ScheduleHint.Around(_context, _job, () => new VmRestore(_context, _notes, _job, _place).Run(vm, _cluster?.PlanOf(vm)));

    public void Dispose() => _place.Dispose();

    private static void Check(RestoreJob job)
    {
        string? conflict = job.IsAll && !job.Vms.IsEmpty ? "--all cannot be combined with names of VMs"
            : job.Replaces && job.Storage is not null ? "with --replace, the VM stays in its storage; kctl move vm --storage changes it"
            : job.AcceptsOtherMachine && !job.Replaces && !job.OwnerIsOff ? "--other-machine needs --replace or --owner-is-off"
            : job.OwnerIsOff && (job.Replaces || job.As is not null) ? "--owner-is-off restores the VM itself on another node, without --replace and --as"
            : null;
        if (conflict is not null)
        {
            throw ProblemException.Invalid(conflict, Remedy.Run("kctl help restore vm"));
        }
    }
}
