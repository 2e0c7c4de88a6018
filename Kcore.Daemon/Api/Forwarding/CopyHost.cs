using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Copies;
using Kcore.Daemon.Vms.Moves;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Forwarding;

/// <summary>Writes copies of disks on other nodes, by calling the routes of <see cref="CopyEndpoints"/> there.</summary>
internal sealed class CopyHost(LocalNode self, NodeProxy proxy) : ICopyHost
{
    public Task<CopyBases> AnnounceAsync(NodeId node, VmRecord vm, CopyAnnouncement announcement, CancellationToken token) => proxy.SendAsync(
        node, HttpMethod.Post, $"{CopyEndpoints.PathOf(vm)}{CopyEndpoints.Announcement}?from={self.Id}", announcement, CopyJson.Default.CopyAnnouncement,
        CopyJson.Default.CopyBases, null, token);

    public async Task<PeerConnection> ConnectAsync(NodeId node, VmRecord vm, string disk, CancellationToken token)
    {
        NodeAnswer answer = await proxy.UpgradeAsync(node, CopyEndpoints.PathOf(vm, disk), Routes.DiskProtocol, token);
        return new PeerConnection(answer.Body, answer);
    }

    public Task<CopyAnswer> ReportAsync(NodeId node, VmRecord vm, CopyReport report, CancellationToken token) =>
        proxy.SendAsync(node, HttpMethod.Post, CopyEndpoints.PathOf(vm) + CopyEndpoints.Report, report, CopyJson.Default.CopyReport,
            CopyJson.Default.CopyAnswer, null, token);

    public Task SendFirmwareAsync(NodeId node, VmRecord vm, FirmwareUpdate update, CancellationToken token) => proxy.SendAsync(
        node, HttpMethod.Post, $"{CopyEndpoints.PathOf(vm)}{CopyEndpoints.Firmware}?from={self.Id}", update, CopyJson.Default.FirmwareUpdate,
        CopyJson.Default.CopyAnswer, null, token);

    public Task<VmHolding> AskAsync(NodeId node, UInt128 vm, CancellationToken token) =>
        proxy.SendAsync(node, HttpMethod.Get, CopyEndpoints.PathOf(vm), null, CopyJson.Default.VmHolding, null, token);
}
