using System.Collections.Concurrent;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Devices;

/// <summary>Warns of degraded RAIDs below the directories of this node. Their data is still complete, so no VM moves.</summary>
internal sealed class RaidWatch(NodeOptions node, VmDirectories directories, KernelFiles files, TimeProvider time, ILogger logger)
    : HostReconciler("the state of RAIDs", time, logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    private readonly string[] _directories = [node.DataDir, directories.Data, .. directories.Storages.Values];
    private readonly ConcurrentDictionary<string, string> _realPaths = new(StringComparer.Ordinal);
    private Task[]? _resolving;
    private Finding[] _findings = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Volatile.Read(ref _findings)];

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        _resolving ??= [.. _directories.Select(ResolveAsync)];
        foreach (Task pending in _resolving.Where(task => !task.IsCompleted))
        {
            read.Until(pending);
        }

        var health = new RaidHealth(files);
        IEnumerable<Finding> findings =
            from directory in _directories.Distinct(StringComparer.Ordinal)
            from fault in health.Below(_realPaths.GetValueOrDefault(directory, directory)).Distinct()
            group (Fault: fault, Directory: directory) by fault.Id into same
            select FindingOf(same.First().Fault, same.Select(found => found.Directory));
        Volatile.Write(ref _findings, [.. findings]);
        read.Within(Interval);
        return Task.CompletedTask;
    }

    private static Finding FindingOf(RaidFault fault, IEnumerable<string> affected) => FindingKinds.RaidDegraded.For(
        fault.Id, $"{fault.Subject} {fault.Problem}; it holds {string.Join(" and ", affected)}", Remedy.Run(fault.Command));

    /// <summary>
    /// Resolving links can wake a drive or wait for it. So this happens once, on a thread of its own. Until it ends, and for a
    /// directory that does not exist, the configured path counts.
    /// </summary>
    private Task ResolveAsync(string directory) =>
        Host.Current.Drives.RunAsync(directory, () => _realPaths[directory] = RealPath.Of(directory) ?? directory);
}
