using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;

namespace Kcore.Daemon.Peers;

/// <summary>
/// Writes copies of disks on other nodes, by calling <see cref="ReplicaEndpoints"/> and <see cref="ReplicaStreams"/> there.
/// </summary>
internal sealed class ReplicaHost(LocalNode self, NodeProxy proxy) : IReplicaHost
{
    /// <summary>Requests for single VMs to one node at a time. The other connections are for users (<see cref="ForwardedRequests.MaxPerNode"/>).</summary>
    private const int RequestsMax = 8;

    private readonly ConcurrentDictionary<NodeId, SemaphoreSlim> _turns = [];

    public Task<CopyBases> AnnounceAsync(NodeId node, VmRecord vm, ReplicaAnnouncement announcement, CancellationToken token) => PostAsync(
        node, $"{ReplicaEndpoints.PathOf(vm)}{ReplicaEndpoints.Announcement}?from={self.Id}", announcement,
        ReplicaJson.Default.ReplicaAnnouncement, ReplicaJson.Default.CopyBases, token);

    public async Task<PeerConnection> ConnectAsync(NodeId node, VmRecord vm, string disk, bool isComparison, CancellationToken token)
    {
        using Turn turn = await TakeTurnAsync(node, token);
        byte[] request = JsonSerializer.SerializeToUtf8Bytes(
            ReplicaRequest.Of(self.Id, vm, disk, isComparison) with { CanPack = true }, ReplicaJson.Default.ReplicaRequest);
        NodeStream stream = await proxy.Streams.OpenReplicaAsync(node, request, token);
        return new PeerConnection(stream.Stream, stream);
    }

    public Task<ReplicaAnswer> ReportAsync(NodeId node, VmRecord vm, ReplicaReport report, CancellationToken token) => PostAsync(
        node, ReplicaEndpoints.PathOf(vm.Id, vm.Protection!.Copy) + ReplicaEndpoints.Report, report, ReplicaJson.Default.ReplicaReport,
        ReplicaJson.Default.ReplicaAnswer, token);

    public async Task<ConfirmationResult[]> ConfirmAsync(NodeId node, ConfirmationRequest[] reports, CancellationToken token)
    {
        // The other node has the earlier epochs already.
        ConfirmationRequest[] shortened =
            [.. reports.Select(r => r.Report.History is { } history ? r with { Report = r.Report with { History = new DiskHistory([history.Last]) } } : r)];
        return await proxy.SendAsync(
            node, HttpMethod.Post, ReplicaEndpoints.PathOf(self.Id) + ReplicaEndpoints.Confirmations, shortened,
            ReplicaJson.Default.ConfirmationRequestArray, ReplicaJson.Default.ConfirmationResultArray, null, token);
    }

    public Task SendFirmwareAsync(NodeId node, VmRecord vm, FirmwareUpdate update, CancellationToken token) => PostAsync(
        node, $"{ReplicaEndpoints.PathOf(vm)}{ReplicaEndpoints.Firmware}?from={self.Id}", update,
        ReplicaJson.Default.FirmwareUpdate, ReplicaJson.Default.ReplicaAnswer, token);

    public async Task<VmHolding> AskAsync(NodeId node, UInt128 vm, CancellationToken token)
    {
        using Turn turn = await TakeTurnAsync(node, token);
        return await proxy.SendAsync(node, HttpMethod.Get, ReplicaEndpoints.PathOf(vm), null, ReplicaJson.Default.VmHolding, null, token);
    }

    public Task NoteStopAsync(NodeId node, CancellationToken token) =>
        proxy.SendAsync(
            node, HttpMethod.Post, ReplicaEndpoints.PathOf(self.Id) + ReplicaEndpoints.Stop, null, ReplicaJson.Default.ReplicaAnswer, null,
            token);

    private async Task<TAnswer> PostAsync<TRequest, TAnswer>(
        NodeId node, string path, TRequest body, JsonTypeInfo<TRequest> requestType, JsonTypeInfo<TAnswer> answerType, CancellationToken token)
    {
        using Turn turn = await TakeTurnAsync(node, token);
        return await proxy.SendAsync(node, HttpMethod.Post, path, body, requestType, answerType, null, token);
    }

    private Task<Turn> TakeTurnAsync(NodeId node, CancellationToken token) =>
        Turn.TakeAsync(_turns.GetOrAdd(node, _ => new SemaphoreSlim(RequestsMax)), token);
}
