using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Probes the drives with the daemon's state and the disks of its VMs. Each step is the probe of one directory. This loop opens no file
/// and changes no record, so it goes on while a drive hangs.
/// </summary>
internal sealed class DriveWatch(
    NodeOptions node, VmDirectories directories, VmTable table, ICatalog catalog, TimeProvider time, ILogger logger)
    : Reconciler<string>("the probes of the drives", time, logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Often = TimeSpan.FromSeconds(4);

    /// <summary>
    /// For a system drive that a failover would need. An idle Raft log writes nothing, so only a probe shows that a voter cannot vote.
    /// </summary>
    private static readonly TimeSpan ForFailover = TimeSpan.FromSeconds(8);

    /// <summary>For directories without protected VMs and replicas, because each probe wears the drive.</summary>
    private static readonly TimeSpan Rarely = TimeSpan.FromMinutes(1);

    private static readonly DriveHealth Unprobed = new();

    private readonly Lock _turn = new();
    private volatile ImmutableSortedDictionary<string, DriveHealth> _drives =
        ImmutableSortedDictionary.Create<string, DriveHealth>(StringComparer.Ordinal);

    /// <summary>The drives with a <see cref="DriveHealth.Fault"/>, by directory. It is replaced only if a verdict changes.</summary>
    public Published<ImmutableList<KeyValuePair<string, DriveHealth>>> Failed { get; } = new([]);

    /// <summary>What this node should publish about <see cref="Failed"/>. Null if all its drives work.</summary>
    public DriveFact? Fact => FactOf(Failed.Current, node.DataDir, directories.Storages.Where(s => s.Value != node.DataDir));

    protected override int AtOnce => int.MaxValue;

    /// <summary>
    /// Limits the fault to storages if only these have failed. A storage that hangs counts for the whole node, because each start and each
    /// new replica looks into all storages.
    /// </summary>
    /// <param name="state">The directory with the Raft log and the database.</param>
    /// <param name="storages">The directories that not all VMs need, by the names of their storages.</param>
    public static DriveFact? FactOf(
        IReadOnlyCollection<KeyValuePair<string, DriveHealth>> failed, string state, IEnumerable<KeyValuePair<string, string>> storages)
    {
        string? fault = FactText.Shortened(Describe(failed), DriveFact.FaultBytes);
        if (fault is null)
        {
            return null;
        }

        ILookup<string, string> namesOf = storages.ToLookup(s => s.Value, s => s.Key, StringComparer.Ordinal);
        string names = string.Join(DriveFact.Separator, failed.SelectMany(drive => namesOf[drive.Key]));
        bool isLimited = failed.All(drive => namesOf.Contains(drive.Key) && !drive.Value.Hangs) && names.Length <= DriveFact.StoragesBytes;
        return new DriveFact(fault) { Storages = isLimited ? names : null, SystemDriveWorks = failed.All(drive => drive.Key != state) };
    }

    /// <summary>Names each drive once, with all its directories. Null if there is none.</summary>
    public static string? Describe(IEnumerable<KeyValuePair<string, DriveHealth>> failed)
    {
        string[] texts =
        [
            .. from drive in failed
               group drive.Key by (drive.Value.Device?.Name, drive.Value.Fault) into same
               select $"the drive {(same.Key.Name is { } name ? name + " " : "")}of {string.Join(" and ", same)} {same.Key.Fault}",
        ];
        return texts is [] ? null : string.Join("; ", texts);
    }

    /// <summary>Describes the drives that a VM needs and that fail at present. Null if there is none.</summary>
    public string? FaultOf(VmRecord vm) => Failed.Current is { IsEmpty: false } failed
        ? Describe(failed.Where(drive => drive.Value.IsFailing && NeededBy(vm).Contains(drive.Key, StringComparer.Ordinal)))
        : null;

    /// <summary>Whether a VM needs a drive that fails, which has neither its disks nor the state of this node.</summary>
    public bool SparesDisksOf(VmRecord vm) => FaultOf(vm) is not null && !HoldingDataOf(vm).Any(IsFailing);

    /// <summary>Probes the drives that a VM needs, because a verdict comes later than the fault. Waits while one of them hangs.</summary>
    public Task<bool> WorkAsync(VmRecord vm, CancellationToken token) => WorkAsync([.. NeededBy(vm)], token);

    /// <summary>The same for only the drives with the disks of a VM and the state of this node.</summary>
    public Task<bool> DisksWorkAsync(VmRecord vm, CancellationToken token) => WorkAsync([.. HoldingDataOf(vm)], token);

    protected override IEnumerable<string> Plan(Watch read)
    {
        IEnumerable<VmRecord> vms = read.Read(table.Current).Records.Values;
        HashSet<string> urgent = [.. vms.Where(v => v.Protection is not null).SelectMany(RootsOf), .. Failed.Current.Select(d => d.Key)];

        bool hasPartInFailover = HasPartInFailover(read.Read(catalog.Current, HasPartInFailover));

        // The drive of a storage may sleep while its VMs are stopped.
        string[] used = [node.DataDir, directories.Data, .. vms.Where(v => v.IsWanted || !v.IsHere).SelectMany(RootsOf)];
        foreach (string directory in used.Union(urgent, StringComparer.Ordinal))
        {
            TimeSpan usual = hasPartInFailover && directory == node.DataDir ? ForFailover : Rarely;
            TimeSpan interval = urgent.Contains(directory) ? Often : usual;
            if (HealthOf(directory) is { IsSuspect: false, ProbedAt: { } last } && last + interval - Now is { Ticks: > 0 } left)
            {
                read.Within(left);
            }
            else
            {
                yield return directory;
            }
        }
    }

    protected override async Task<StepFailure?> DoAsync(string step, CancellationToken token)
    {
        IDrives drives = Host.Current.Drives;
        Task<string?> probe = drives.ProbeAsync(step);
        for (TimeSpan begun = Now; !await TimeLimit.TryAsync(probe.WaitAsync, PollInterval, Time, token); begun = Now)
        {
            // A much longer wait means that the daemon was stopped, which is not the fault of the drive.
            Note(step, HealthOf(step).AfterWait(Now - begun < Often ? Now - begun : Often, drives.Read(step)));
        }

        Note(step, HealthOf(step).AfterProbe(Now, await probe, drives.Read(step)));
        return null;
    }

    /// <summary>Whether a failover of any VM would have to write to the Raft log or the database of this node.</summary>
    private static bool HasPartInFailover(CatalogSnapshot now)
    {
        NodeId self = now.Gossip.Members.Self;
        bool votes = now.View.Nodes.GetValueOrDefault(self) is { Votes: true };
        return now.View.Protections.Values.Any(row => row.Ending == ReplicationEnd.None && (votes || row.Copy == self));
    }

    private DriveHealth HealthOf(string directory) => _drives.GetValueOrDefault(directory, Unprobed);

    private async Task<bool> WorkAsync(string[] roots, CancellationToken token) => !roots.Any(IsFailing)
        && Array.TrueForAll(await Task.WhenAll(roots.Select(Host.Current.Drives.ProbeAsync)).WaitAsync(token), e => e is null);

    private bool IsFailing(string root) => Failed.Current.Any(drive => drive.Key == root && drive.Value.IsFailing);

    private IEnumerable<string> HoldingDataOf(VmRecord vm) =>
        NeededBy(vm).Where(root => root != directories.Data || root == node.DataDir || vm.AllDisks.Any(disk => RootOf(disk) == root));

    private string? RootOf(VmDisk disk) => disk.Storage is null ? directories.Data : directories.Storages.GetValueOrDefault(disk.Storage);

    private IEnumerable<string> NeededBy(VmRecord vm) => RootsOf(vm).Append(node.DataDir);

    private IEnumerable<string> RootsOf(VmRecord vm) =>
        directories.Storages.Where(s => vm.AllDisks.Any(d => d.Storage == s.Key)).Select(s => s.Value).Append(directories.Data);

    private void Note(string directory, DriveHealth health)
    {
        lock (_turn)
        {
            DriveHealth before = HealthOf(directory);
            _drives = _drives.SetItem(directory, health);
            if ((before.Fault, before.IsFailing) != (health.Fault, health.IsFailing))
            {
                Failed.Replace([.. _drives.Where(drive => drive.Value.Fault is not null)]);
            }
        }
    }
}
