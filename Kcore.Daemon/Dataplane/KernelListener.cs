using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane;

/// <summary>Receives the kernel's notifications, and passes those on that concern the data plane.</summary>
/// <param name="nft">Knows the transactions of this daemon, which are no news.</param>
/// <param name="commits">Receives every nftables transaction.</param>
/// <param name="filter">Returns the present filter.</param>
/// <param name="pause">Pauses between attempts if the notifications cannot be received.</param>
internal sealed partial class KernelListener(
    HomeNamespace home, LockedTables nft, RulesetCommits commits, DataplaneInputs inputs, Func<ChangeFilter> filter,
    Backoff pause, TimeProvider time, ILogger logger)
{
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        string? told = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                using KernelMonitor monitor = home.OpenMonitor();
                // Changes before the monitor was opened were not reported, so request a full pass.
                inputs.LookAtEverything();
                long? ours = null;
                await foreach (KernelChange change in monitor.ReadAsync(cancellationToken))
                {
                    told = null;
                    pause.Reset();
                    if (change is KernelChange.Resync)
                    {
                        inputs.LookAtEverything();
                    }
                    else if (change is KernelChange.Nftables { Table: not NftSkeleton.TableName })
                    {
                        inputs.NoteForeign();
                    }
                    else if (change is KernelChange.Nftables)
                    {
                        ours ??= time.GetTimestamp();
                    }
                    else if (change is KernelChange.NftablesCommit commit)
                    {
                        commits.Add(commit.Generation, isForeign: ours is null);

                        // The end of a transaction names the process that made it. Ignore the transactions of this daemon.
                        if (ours is { } first && !nft.IsOwn(commit.Port))
                        {
                            inputs.NotifyNft(first, $"{commit.ProcessName} (process {commit.ProcessId})");
                        }

                        ours = null;
                    }
                    else if (filter().DeviceOf(change) is { } device)
                    {
                        inputs.NotifyDevice(time.GetTimestamp(), device, isEntry: change is KernelChange.Neighbour);
                    }
                    else if (filter().Concerns(change))
                    {
                        inputs.Notify(time.GetTimestamp(), expectsMore: change is KernelChange.Link { Info.Group: not KcoreMark.LinkGroup });
                    }
                }
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (NetlinkException e)
            {
                if (told != e.Message)
                {
                    told = e.Message;
                    Log.MonitorFailed(logger, e.Message);
                }

                await Task.Delay(pause.Next(), time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(5001, LogLevel.Warning, "The kernel's notifications cannot be received; trying again: {Cause}")]
        public static partial void MonitorFailed(ILogger logger, string cause);
    }
}
