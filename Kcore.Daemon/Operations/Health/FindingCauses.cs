using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Finds the finding from which another one follows. Pure.</summary>
/// <param name="self">The node that has derived the findings of the whole cluster.</param>
internal sealed class FindingCauses(ImmutableArray<FindingInfo> all, CatalogSnapshot now, string self)
{
    private readonly ILookup<(FindingKind? Kind, string? Node), FindingInfo> _found = all.ToLookup(f => (f.KnownKind(), f.Node));
    private readonly LostNode[] _lost = [.. LostNodes.Of(all, now)];

    /// <summary>Whether the node of the finding lacks its carrier or its address, so that other nodes only seem lost.</summary>
    public static bool IsDisconnection(FindingInfo finding) => finding.Is(FindingKinds.NoCarrier, FindingKinds.AddressMissing);

    /// <returns>The finding itself if it follows from no other.</returns>
    public FindingInfo RootOf(FindingInfo finding) => CauseOf(finding) is { } cause ? RootOf(cause) : finding;

    /// <summary>A warning can be acknowledged, so it must not hide a failure.</summary>
    private FindingInfo? CauseOf(FindingInfo finding) => Candidates(finding).OfType<FindingInfo>()
        .FirstOrDefault(cause => cause.Severity == FindingInfos.Failure || finding.Severity == FindingInfos.Warning);

    private IEnumerable<FindingInfo?> Candidates(FindingInfo finding)
    {
        Causes follows = finding.KnownKind()?.Follows ?? Causes.None;
        string node = finding.Node ?? self;
        if (follows.HasFlag(Causes.Link) || (follows.HasFlag(Causes.Uplink) && IsUplinkDown(finding)))
        {
            yield return Find(FindingKinds.NoCarrier, node) ?? Find(FindingKinds.NoCarrier, FindingTitles.PeerOf(finding));
        }

        // After a boot, the device of the address may not exist yet. Then no finding names its carrier.
        if ((follows.HasFlag(Causes.Link) && !IsDisconnection(finding)) || (follows.HasFlag(Causes.Uplink) && IsInLan(finding)))
        {
            yield return Find(FindingKinds.AddressMissing, node);
        }

        yield return follows.HasFlag(Causes.Cut) ? CutOf(finding, node) : null;
        yield return follows.HasFlag(Causes.Gateway) ? Find(FindingKinds.GatewaySilent, node) : null;
        yield return follows.HasFlag(Causes.Drive) ? FailedDriveOf(finding, node) : null;
        yield return follows.HasFlag(Causes.FullDisk) ? Find(FindingKinds.DataDiskFull, node) : null;
        yield return _lost.FirstOrDefault(lost => lost.Explains(finding))?.Finding;

        // Lost voters and the lost quorum are one incident. The quorum leads, because all other remedies need it.
        if (!finding.Is(FindingKinds.NodeRebooting) && Find(FindingKinds.QuorumLost) is { } quorum
            && (LostNodes.IsLoss(finding) ? _lost.Any(l => IsVoter(l.Member)) : follows.HasFlag(Causes.Quorum) && NeedsQuorum(finding)))
        {
            yield return quorum;
        }
    }

    private IEnumerable<FindingInfo> FailedDriveFindings => _found[(FindingKinds.DriveFailed, null)];

    private FindingInfo? Find(FindingKind kind, string? node = null) => _found[(kind, node)].FirstOrDefault();

    private FindingInfo? FailedDriveOf(FindingInfo finding, string node) => FailedDriveFindings.FirstOrDefault(drive =>
        FindingTitles.PeerOf(drive) is var failed && (failed == node || failed == FindingTitles.PeerOf(finding)
            || (finding is { Severity: FindingInfos.Warning, Vms: [var vm] }
                && now.View.Protections.Values.Any(row => row.Name == vm.Name && now.NameOf(row.Copy) == failed)))
        && (finding is not { Severity: FindingInfos.Warning, Vms: [_, ..] } || AffectsAllVms(failed)));

    /// <summary>The catalog does not show which storages a VM needs, so a failed storage explains no warning about a VM.</summary>
    private bool AffectsAllVms(string? node) =>
        !now.Gossip.Members.Members.Any(member => member.Name == node && FailedDrives.Of(member.Id, now)?.Storages is not null);

    private FindingInfo? CutOf(FindingInfo finding, string node)
    {
        string? vm = FindingInfos.KeyOf(finding).Key.Vm;
        string? peer = FindingTitles.PeerOf(finding) ?? now.View.Protections.Values
            .Where(row => row.Name == vm && row.Ending == ReplicationEnd.None).Select(row => now.NameOf(row.Copy)).FirstOrDefault();
        return peer is null ? null : Between(node, peer) ?? Between(peer, node);

        FindingInfo? Between(string from, string to) =>
            _found[(FindingKinds.ConnectionCut, from)].FirstOrDefault(f => FindingTitles.PeerOf(f) == to);
    }

    private bool IsVoter(Member node) => now.View.Voters.IsEmpty || now.View.Voters.Contains(node.Id);

    private bool NeedsQuorum(FindingInfo finding) => FindingInfos.KeyOf(finding).Key.Vm is not { } vm
        || now.View.Protections.Values.Any(row => row.Name == vm && row.Ending == ReplicationEnd.None);

    /// <summary>The object of a finding about a network or a NIC ends with the name of the network.</summary>
    private IEnumerable<Network> NetworksOf(FindingInfo finding) =>
        now.View.AllNetworks.Where(network => network.Name == finding.Object?.Split(' ', '/')[^1]);

    private bool IsInLan(FindingInfo finding) => NetworksOf(finding).Any(network => network.Spec.AllNodes);

    private bool IsUplinkDown(FindingInfo finding) => NetworksOf(finding)
        .SelectMany(network => now.View.ParticipantsOf(network.Uid))
        .Any(part => part.Fact.Connection is { IsDown: true } && now.NameOf(part.Node) == finding.Node);
}
