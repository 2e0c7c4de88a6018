using System.Collections.Concurrent;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The part of one node in traces. It records first, then may send the probes, and then reports.</summary>
internal sealed class ProbeStation(
    LocalNode self, PortCheck ports, ProbeSender sender, HostCheck host, HomeNamespace home, TimeProvider time)
{
    /// <summary>Each recording costs time for every packet of the host.</summary>
    private const int RecordingsMax = 16;

    /// <summary>Ends a recording whose report nobody has asked for.</summary>
    private static readonly TimeSpan RecordingLimit = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<uint, (Recording Recording, ITimer Expiry)> _open = new();

    public Task<WatchResult> WatchAsync(uint trace, WatchOrder order, CancellationToken token) => RefusingAsync(async () =>
    {
        PortAnswer[] answers = await Task.WhenAll(order.Ports.Select(port => ports.AskAsync(port, token)));
        if (_open.Count >= RecordingsMax)
        {
            throw Errors.Precondition($"node {self.Name} takes part in {RecordingsMax} traces already", "the command can be repeated");
        }

        Recording recording = new(new Probes(trace), home);
        End(trace);
        _open[trace] = (recording, time.CreateTimer(_ => End(trace), null, RecordingLimit, Timeout.InfiniteTimeSpan));
        return new WatchResult([.. answers]);
    });

    public Task<SendResult> SendAsync(uint trace, SendOrder order, CancellationToken token) =>
        RefusingAsync(() => sender.SendAsync(order, RecordingOf(trace), token));

    public Task<NodeEvidence> ReportAsync(uint trace, ReportOrder order, CancellationToken token) => RefusingAsync(() =>
    {
        Recording recording = RecordingOf(trace);
        recording.Read();
        End(trace);
        return host.ExplainAsync(order, recording.Read(), token);
    });

    private Recording RecordingOf(uint trace) => _open.TryGetValue(trace, out (Recording Recording, ITimer) open)
        ? open.Recording
        : throw Errors.Precondition($"node {self.Name} has ended its part of the trace", "the command can be repeated");

    private void End(uint trace)
    {
        if (_open.TryRemove(trace, out (Recording Recording, ITimer Expiry) open))
        {
            open.Expiry.Dispose();
            open.Recording.Dispose();
        }
    }

    private async Task<T> RefusingAsync<T>(Func<Task<T>> work)
    {
        try
        {
            return await work();
        }
        catch (Exception e) when (e is NetlinkException or IOException or SocketException)
        {
            throw Errors.Precondition(
                $"node {self.Name} cannot send or record probes: {e.Message}",
                Remedy.Run("modprobe --all sch_ingress cls_u32 act_mirred"), $"the kernel of node {self.Name} needs these modules");
        }
    }
}
