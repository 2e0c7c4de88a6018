using System.Collections.Immutable;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.InteropServices;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;

namespace Kcore.Daemon.Peers;

/// <summary>Transfers VMs to other nodes, by calling the routes of <see cref="ArrivalEndpoints"/> there.</summary>
internal sealed class VmDestination(LocalNode self, NodeProxy proxy) : IVmDestination
{
    public async Task<ImmutableArray<string>> AnnounceAsync(NodeId node, VmRecord vm, ImmutableArray<long> dataBytes, CancellationToken token)
    {
        using var body = new ByteArrayContent(VmJson.Write(vm));
        body.Headers.ContentType = new MediaTypeHeaderValue("application/json");
        string query = FormattableString.Invariant($"?from={self.Id}&dataBytes={string.Join(',', dataBytes)}&architecture={RuntimeInformation.OSArchitecture}");
        return (await proxy.SendAsync(node, HttpMethod.Post, ArrivalEndpoints.PathOf(vm.Id) + query, body, ApiJson.Default.ChangeReceipt, null, token)).Warnings ?? [];
    }

    public async Task<CopyBases?> OfferCopyAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        (await proxy.SendAsync(
            node, HttpMethod.Post, ArrivalEndpoints.PathOf(vm) + ArrivalEndpoints.Copy, null, ReplicaJson.Default.CopyOffer, null,
            token)).Copy;

    public Task SendDiskAsync(NodeId node, UInt128 vm, CopyBases? copy, Func<Stream, CancellationToken, Task> write, CancellationToken token)
    {
        string query = copy is null ? "" : "?copy=" + Uri.EscapeDataString(JsonSerializer.Serialize(copy, ReplicaJson.Default.CopyBases));
        return SendAsync(node, ArrivalEndpoints.PathOf(vm) + ArrivalEndpoints.Disk + query, write, token);
    }

    public Task SendSnapshotAsync(NodeId node, UInt128 vm, MovingSnapshot snapshot, Func<Stream, CancellationToken, Task> write, CancellationToken token)
    {
        string disks = Uri.EscapeDataString(new SnapshotList([.. snapshot.Disks]).ToJson());
        string query = FormattableString.Invariant($"?bytes={snapshot.Bytes}&createdAt={snapshot.CreatedAt.ToUnixTimeMilliseconds()}&disks={disks}");
        return SendAsync(node, $"{ArrivalEndpoints.PathOf(vm)}{Routes.VmSnapshots}/{snapshot.Name}{query}", write, token);
    }

    public async Task<bool> SendIsoAsync(
        NodeId node, UInt128 vm, MovingIso iso, Func<Stream, CancellationToken, Task>? write, CancellationToken token)
    {
        using StreamedContent? body = write is null ? null : new(write);
        string route = write is null ? ArrivalEndpoints.CachedIsos : ArrivalEndpoints.Isos;
        string path = FormattableString.Invariant($"{ArrivalEndpoints.PathOf(vm)}{route}/{iso.Sha256}?bytes={iso.Bytes}");
        ChangeReceipt receipt = await proxy.SendAsync(node, HttpMethod.Post, path, body, ApiJson.Default.ChangeReceipt, null, token);
        return receipt.Verb == ArrivalEndpoints.Received;
    }

    public Task StartGuestAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        proxy.SendAsync(node, HttpMethod.Post, ArrivalEndpoints.PathOf(vm) + ArrivalEndpoints.Guest, null, ApiJson.Default.ChangeReceipt, null, token);

    public async Task<PeerConnection> ConnectAsync(NodeId node, UInt128 vm, string connection, CancellationToken token)
    {
        NodeAnswer answer =
            await proxy.UpgradeAsync(node, $"{ArrivalEndpoints.PathOf(vm)}{ArrivalEndpoints.Lines}/{connection}", PeerConnection.Protocol, token);
        return new PeerConnection(answer.Body, answer);
    }

    public Task<VmReceipt> TakeOverAsync(NodeId node, UInt128 vm, UInt128 attempt, CancellationToken token) =>
        proxy.SendAsync(node, HttpMethod.Post, ArrivalEndpoints.PathOf(vm) + $"{ArrivalEndpoints.TakeOver}?attempt={attempt:x32}", null, ApiJson.Default.VmReceipt, null, token);

    public Task ForgetAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        proxy.SendAsync(node, HttpMethod.Delete, ArrivalEndpoints.PathOf(vm), null, ApiJson.Default.ChangeReceipt, null, token);

    private async Task SendAsync(NodeId node, string path, Func<Stream, CancellationToken, Task> write, CancellationToken token)
    {
        using var body = new StreamedContent(write);
        await proxy.SendAsync(node, HttpMethod.Post, path, body, ApiJson.Default.ChangeReceipt, null, token);
    }

    /// <summary>A request body that is produced while it is sent.</summary>
    private sealed class StreamedContent(Func<Stream, CancellationToken, Task> write) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) => write(stream, CancellationToken.None);

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken) => write(stream, cancellationToken);

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
