using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Nodes;

/// <summary>Calls the services of other nodes as their endpoints do, over connections that can be late or cut.</summary>
internal sealed class PeerCalls(SimulatedNode self, SimulatedProcess caller, ClusterView view) : IVmDestination, IReplicaHost
{
    public Task<ImmutableArray<string>> AnnounceAsync(NodeId node, VmRecord vm, ImmutableArray<long> dataBytes, CancellationToken token) => CallAsync(
        node,
        call => call.Get<VmArrivals>().AnnounceAsync(self.Id, VmJson.Read(VmJson.Write(vm))!, dataBytes, RuntimeInformation.OSArchitecture, call.Aborted),
        token);

    public Task<CopyBases?> OfferCopyAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        CallAsync(node, call => call.Get<VmArrivals>().OfferCopyAsync(vm), token);

    public Task SendDiskAsync(NodeId node, UInt128 vm, CopyBases? copy, Func<Stream, CancellationToken, Task> write, CancellationToken token) =>
        SendAsync(node, call => call.Get<VmArrivals>().ReceiveAsync(vm, call.Body, call.Aborted, copy), write, token);

    public Task SendSnapshotAsync(NodeId node, UInt128 vm, MovingSnapshot snapshot, Func<Stream, CancellationToken, Task> write, CancellationToken token) =>
        SendAsync(node, call => call.Get<VmArrivals>().ReceiveSnapshotAsync(vm, snapshot, call.Body, call.Aborted), write, token);

    public Task<bool> SendIsoAsync(
        NodeId node, UInt128 vm, MovingIso iso, Func<Stream, CancellationToken, Task>? write, CancellationToken token) =>
        throw new NotSupportedException("simulated VMs have no ISO files");

    public Task StartGuestAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        SendAsync(node, call => call.Get<VmArrivals>().StartGuestAsync(vm, call.Aborted), null, token);

    public Task<PeerConnection> ConnectAsync(NodeId node, UInt128 vm, string connection, CancellationToken token) =>
        OpenAsync(node, call => call.Get<VmArrivals>().ServeAsync(vm, connection, call.AcceptAsync, call.Aborted), null, token);

    public Task<VmReceipt> TakeOverAsync(NodeId node, UInt128 vm, UInt128 attempt, CancellationToken token) => CallAsync(
        node, async call => await call.Get<VmMigrations>().TakeOverAsync(await call.Get<VmArrivals>().TakeOverAsync(vm, attempt, call.Aborted), call.Aborted),
        token);

    public Task ForgetAsync(NodeId node, UInt128 vm, CancellationToken token) => SendAsync(node, call => call.Get<VmArrivals>().ForgetAsync(vm), null, token);

    public Task<CopyBases> AnnounceAsync(NodeId node, VmRecord vm, ReplicaAnnouncement announcement, CancellationToken token) =>
        CallAsync(
            node, call => call.Get<ReplicaIntake>().ReceiveAsync(self.Id, VmJson.Read(announcement.Record)!, announcement, call.Aborted),
            token);

    public Task<PeerConnection> ConnectAsync(NodeId node, VmRecord vm, string disk, bool isComparison, CancellationToken token) => OpenAsync(
        node,
        call => call.Get<ReplicaStore>().ServeAsync(
            ReplicaRequest.Of(self.Id, vm, disk, isComparison), call.AcceptAsync, call.Aborted),
        null, token, mayUseRelay: false);

    public Task<ReplicaAnswer> ReportAsync(NodeId node, VmRecord vm, ReplicaReport report, CancellationToken token) =>
        CallAsync(
            node,
            call =>
                call.Get<ReplicaConfirmations>().AcceptAsync(new ConfirmationRequest(vm.Id, vm.Protection!.Copy, report), call.Aborted),
            token);

    public Task<ConfirmationResult[]> ConfirmAsync(NodeId node, ConfirmationRequest[] reports, CancellationToken token) =>
        CallAsync(node, call => call.Get<ReplicaConfirmations>().ConfirmAsync(reports, call.Aborted), token);

    public Task NoteStopAsync(NodeId node, CancellationToken token) =>
        SendAsync(node, call => call.Get<ProtectionEnd>().NoteStopAsync(self.Id, call.Aborted), null, token);

    public Task SendFirmwareAsync(NodeId node, VmRecord vm, FirmwareUpdate update, CancellationToken token) => SendAsync(
        node,
        call =>
        {
            call.Get<ReplicaStore>().StoreFirmware(self.Id, vm.Id, vm.Protection!.Copy, update);
            return Task.CompletedTask;
        },
        null,
        token);

    public Task<VmHolding> AskAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        CallAsync(node, call => Task.FromResult(call.Get<VmOwnership>().Answer(vm)), token);

    private static RefusedException Silent(SimulatedNode node) =>
        new(ErrorCode.Unavailable, $"node {node.Name} does not answer", next: Remedy.ListNodes);

    private async Task<T> CallAsync<T>(NodeId node, Func<Call, Task<T>> serve, CancellationToken token, [CallerMemberName] string request = "")
    {
        T result = default!;
        await SendAsync(node, async call => result = await serve(call), null, token, request);
        return result;
    }

    private async Task SendAsync(
        NodeId node, Func<Call, Task> serve, Func<Stream, CancellationToken, Task>? write, CancellationToken token, [CallerMemberName] string request = "") =>
        await (await OpenAsync(node, serve, write, token, request)).DisposeAsync();

    /// <summary>Returns when the other node has answered, or has accepted the connection.</summary>
    private async Task<PeerConnection> OpenAsync(
        NodeId node, Func<Call, Task> serve, Func<Stream, CancellationToken, Task>? write, CancellationToken token,
        [CallerMemberName] string request = "", bool mayUseRelay = true)
    {
        await caller.PauseAsync(token);
        SimulatedNode other = self.Cluster[node];
        Wiring wiring = self.Cluster.Wiring;
        if (!wiring.IsDirect(self, other) && !(mayUseRelay && wiring.RelayOf(self, other) is not null))
        {
            await Task.Delay(PeerConnector.ConnectLimit, caller, token);
            throw Silent(other);
        }

        SimulatedDaemon server = other.Daemon is { } running && view.StatusOf(other) != MemberStatus.Dead ? running : throw Silent(other);

        // The threads that serve these requests would block on a hanging drive.
        var link = new Link(
            () => self.Side == other.Side && self.Machine.IsOn && other.Machine.IsOn && !other.Machine.Data.IsHanging,
            () => self.BytesPerSecond ?? other.BytesPerSecond);
        link = wiring.Route(link, self, other);
        var (head, body) = (PipeEnd.Pair(caller, server.Process, link), PipeEnd.Pair(caller, server.Process, link));
        var call = new Call(server, head.Server, body.Server);
        var connection = new PeerConnection(body.Client, new Both(head.Client, body.Client));
        server.Process.Spawn(() => call.ServeAsync(serve));
        self.Cluster.Coverage.Requested(request, other);
        try
        {
            await head.Client.WriteAsync(new byte[1], token);
            await (write?.Invoke(body.Client, token) ?? Task.CompletedTask);
            RefusedException? refusal = await head.Client.ReadAsync(new byte[1], token) == 0 ? Silent(other) : call.Refusal;
            if (refusal is not null)
            {
                self.Cluster.Coverage.Refused(request, self, other, refusal);
                throw refusal;
            }

            return connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    private sealed record Both(Stream Head, Stream Body) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync()
        {
            await Body.DisposeAsync();
            await Head.DisposeAsync();
        }
    }

    /// <summary>A request on the node that serves it.</summary>
    /// <param name="head">Carries one byte for the request, and one for the answer.</param>
    private sealed class Call(SimulatedDaemon server, PipeEnd head, PipeEnd body)
    {
        private readonly CancellationTokenSource _aborted = new();

        public Stream Body => body;

        public CancellationToken Aborted => _aborted.Token;

        public RefusedException? Refusal { get; private set; }

        public T Get<T>()
            where T : notnull => server.Get<T>();

        public Task<Stream> AcceptAsync()
        {
            head.Write(head.IsClosed ? [] : [1]);
            return Task.FromResult(Body);
        }

        public async Task ServeAsync(Func<Call, Task> serve)
        {
            await using var connection = new Both(head, body);
            try
            {
                await head.ReadExactlyAsync(new byte[1], CancellationToken.None);
                server.Process.Spawn(
                    async () => await (await head.ReadAsync(new byte[1], CancellationToken.None) == 0 ? _aborted.CancelAsync() : Task.CompletedTask));
                await serve(this);
            }
            catch (Exception e) when (SimulatedDaemon.IsRefusal(e))
            {
                Refusal = e as RefusedException ?? new RefusedException(ErrorCode.Internal, e.Message);
            }

            await AcceptAsync();
        }
    }
}
