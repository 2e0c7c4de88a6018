using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Delays the starts of existing VMs until the daemon has read the log, because a user may have restored them elsewhere while this host was off. The wait is
/// limited, so a host without a quorum starts its guests. Running guests are not affected.
/// </summary>
/// <remarks>The units of systemd wait while <see cref="VmDirectories.StartsWait"/> exists. At a boot, they begin after the loops of the daemon.</remarks>
internal sealed class StartGate(
    LocalNode self, ICatalog catalog, IConfirmedCatalog log, VmTable table, LocalVms locals, ProtectedVms protectedVms, VmRunner runner,
    VmNics nics, HomeNamespace home, VmDirectories directories, IOwnFacts cluster, TimeProvider time, ILogger logger)
    : Reconciler<StartGate>("the first start of the virtual machines", time, logger), IRunPermit
{
    /// <summary>The longest wait of a unit. It matters only if the daemon ends before it has opened the gate.</summary>
    public static readonly TimeSpan UnitLimit = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan LogLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan GateLimit = TimeSpan.FromSeconds(14);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private volatile ImmutableHashSet<UInt128> _waiting = [.. table.Current.Current.Records.Values.Where(v => v.IsHere).Select(v => v.Id)];

    public LanTwins Twins { get; } = new(table, nics, home, time);

    public string? Obstacle(VmRecord vm, RunningProcess? hypervisor) => protectedVms.Obstacle(vm, hypervisor);

    public bool IsWaiting(VmRecord vm) => _waiting.Contains(vm.Id);

    public string? WhyGivenUp(VmRecord vm, Watch? read = null) =>
        GivenUpRule.ReasonOf(vm.Id, self.Id, read?.Read(cluster.State) ?? cluster.State.Current, catalog.Current.Current);

    public string? NewOwnerOf(VmRecord vm)
    {
        CatalogSnapshot now = catalog.Current.Current;
        return vm.Protection is { IsDegraded: false } && now.View.Protections.GetValueOrDefault(vm.Id) is { } row && row.Owner != self.Id
            ? now.NameOf(row.Owner)
            : null;
    }

    protected override IEnumerable<StartGate> Plan(Watch read) => _waiting.IsEmpty && !Host.Files.Exists(directories.StartsWait) ? [] : [this];

    protected override async Task<StepFailure?> DoAsync(StartGate step, CancellationToken token)
    {
        if (!_waiting.IsEmpty)
        {
            long begun = Time.GetTimestamp();
            TryDelayUnits();
            await ReadLogAsync(token);
            _waiting = [];
            foreach (VmRecord vm in table.Current.Current.Records.Values)
            {
                locals.Of(vm).Wake();
            }

            await UntilHeldAsync(begun, token);
        }

        OwnFiles.Delete(directories.StartsWait);
        return null;
    }

    private void TryDelayUnits()
    {
        try
        {
            if (runner.Restarts)
            {
                Host.Files.CreateDirectory(directories.Runtime);
                Host.Files.Open(directories.StartsWait, OpenMode.Append).Dispose();
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The sockets of the hypervisors need the same directory, so the VMs report the problem.
        }
    }

    /// <summary>Returns when the log has answered, when the stored catalog shows that the cluster has no other node, or after the limit.</summary>
    private async Task ReadLogAsync(CancellationToken token)
    {
        using var limit = new TimeLimit(LogLimit, Time, token);
        using CancellationTokenSource decided = CancellationTokenSource.CreateLinkedTokenSource(limit.Token);
        Task[] waits = [catalog.Current.WhenAsync(now => now.View.Admissions is [var only] && only.Node == self.Id, decided.Token), AskAsync(decided.Token)];
        await Task.WhenAny(waits);
        await decided.CancelAsync();
        await Task.WhenAll(waits).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
    }

    /// <summary>Voters that have missed a recovery confirm their outdated log, so the greetings of the other nodes come first.</summary>
    private async Task AskAsync(CancellationToken token)
    {
        while (await cluster.State.WhenAsync(IsKnown, token) is { Phase: ClusterPhase.Member }
            && (await log.ReadAsync(ConfirmedCatalog.Timeout, token)).Doubt is not null)
        {
            await Task.Delay(PollInterval, Time, token);
        }

        static bool IsKnown(ClusterState state) => state is { Phase: ClusterPhase.Member or ClusterPhase.Removed, MayBeOutdated: false };
    }

    /// <summary>Waits until no unit can start a VM that may run elsewhere. <see cref="VmSupervision"/> holds such a VM.</summary>
    private async Task UntilHeldAsync(long begun, CancellationToken token)
    {
        bool MayRunElsewhere(VmRecord vm) => WhyGivenUp(vm) is not null || Twins.IsDue(vm) || LanTwins.ReasonOf(vm) is not null;

        while (runner.Restarts && Time.GetElapsedTime(begun) < GateLimit
            && table.Current.Current.Records.Values.Any(vm => MayRunElsewhere(vm) && VmRunner.IsStartable(directories.Of(vm))))
        {
            await Task.Delay(PollInterval, Time, token);
        }
    }
}
