using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane;

/// <summary>The result of a pass.</summary>
/// <param name="Plan">The steps that are still needed. Empty if everything is as wanted.</param>
/// <param name="Failures">The failed steps of the last round, and the postponed ones that had failed before.</param>
/// <param name="NftError">Why the nftables tables of Kcore could not be read.</param>
/// <param name="NextAllowed">The earliest time at which a postponed step is allowed.</param>
/// <param name="Nft">The nftables tables of Kcore as last read. Null if they cannot be read.</param>
internal sealed record PassResult(
    DataplanePlan Plan,
    ImmutableArray<StepResult> Failures,
    string? NftError,
    TimeSpan? NextAllowed,
    ChangeFilter Filter,
    NftTables? Nft)
{
    /// <inheritdoc cref="ReconcileStatus.Firewall"/>
    public FirewallReview Firewall { get; init; } = FirewallReview.None;

    public Advisory? ForeignError { get; init; }

    /// <inheritdoc cref="UplinkCarrier.Outages"/>
    public IReadOnlyDictionary<string, string> Outages { get; init; } = FrozenDictionary<string, string>.Empty;

    /// <inheritdoc cref="ObservedState.GuestPorts"/>
    public ImmutableArray<GuestPort> GuestPorts { get; init; } = [];

    /// <summary>Networks and NICs for which a step failed or was refused.</summary>
    public FrozenSet<(string Overlay, string? Nic)> Unsettled =>
    [
        .. Plan.Refusals.Select(r => (r.Overlay, r.Nic)),
        .. Failures.Select(f => (f.Step.Origin.Overlay, f.Step.Origin.Nic)),
    ];

    /// <param name="last">The status before. Unchanged networks and NICs keep their objects, so readers compare references.</param>
    public ReconcileStatus ToStatus(DataplaneIntent intent, ReconcileStatus last, DateTimeOffset at, TimeSpan took) => new(
        at,
        took,
        Networks(intent, last.Networks),
        null,
        Plan.HeldBack.Length,
        Plan.HeldBackReason,
        ForeignError is null ? Plan.Advisories : [.. Plan.Advisories, ForeignError])
    {
        Firewall = Firewall,
        Unrouted = Plan.Refusals.FirstOrDefault(r => r.Overlay == TransitIntent.Name)?.Reason
            ?? Failures.FirstOrDefault(f => f.Step.Origin.Overlay == TransitIntent.Name)?.Error,
        Drops = Drops(intent, Nft),
        Heard6 = GuestGuard.Heard6(Nft),
        Groups = GroupTraffic.Of(intent, Nft, at),
        Barred = BarredTraffic.Of(intent, Nft),
        Limited = NftError is null && !Plan.Steps.Any(step => step is DataplaneStep.ReplaceNft) ? intent.Self.Openings : last.Limited,
        GuestPorts = GuestPorts,
    };

    /// <summary>Returns the frames dropped at the ports of this node's guests.</summary>
    public static ImmutableArray<GuestDrop> Drops(DataplaneIntent intent, NftTables? tables)
    {
        Dictionary<string, (string Network, string Nic)> ports = intent.NicsHere
            .DistinctBy(n => n.Nic.Device, StringComparer.Ordinal)
            .ToDictionary(n => n.Nic.Device, n => (n.Network, n.Nic.Name), StringComparer.Ordinal);
        return
        [
            .. GuestGuard.Drops(tables)
                .Where(d => ports.ContainsKey(d.Device))
                .Select(d => new GuestDrop(ports[d.Device].Network, ports[d.Device].Nic, d.Device, d.Reason, d.Count)),
        ];
    }

    private ImmutableSortedDictionary<string, NetworkHealth> Networks(
        DataplaneIntent intent, ImmutableSortedDictionary<string, NetworkHealth> last)
    {
        Dictionary<string, NetworkHealth> before = new(last, StringComparer.Ordinal);
        Dictionary<string, NetworkHealth> now = (intent.Self.VxlanDisabled ? [] : intent.Overlays.Select(o => (o.Name, o.LocalNics)))
            .Concat(intent.Locals.Select(n => (n.Name, n.LocalNics)))
            .Concat(intent.Routed.Select(r => (r.Name, LocalNics: ImmutableArray<LocalNicIntent>.Empty)))
            .DistinctBy(n => n.Name, StringComparer.Ordinal)
            .ToDictionary(n => n.Name, n => Health(n.Name, n.LocalNics, before.GetValueOrDefault(n.Name), intent), StringComparer.Ordinal);
        return now.Count == before.Count && now.All(n => ReferenceEquals(n.Value, before.GetValueOrDefault(n.Key)))
            ? last.WithComparers(StringComparer.Ordinal)
            : now.ToImmutableSortedDictionary(StringComparer.Ordinal);
    }

    private NetworkHealth Health(string network, ImmutableArray<LocalNicIntent> nics, NetworkHealth? last, DataplaneIntent intent)
    {
        Refusal? refusal = Plan.Refusals.FirstOrDefault(r => r.Overlay == network && r is { Nic: null, Blocks: true });
        string? failure = NftError
            ?? refusal?.Reason
            ?? Failures.FirstOrDefault(f => f.Step.Origin is { Nic: null } origin && (origin.Overlay == network || origin.Overlay.Length == 0))?.Error;
        string? outage = failure is null ? Outages.GetValueOrDefault(network) : null;
        LanConnection? connection = intent.Locals.FirstOrDefault(n => n.Name == network)?.Connection;
        bool hasSameNics = last?.Nics.Count == nics.Length && nics.All(n => ReferenceEquals(Of(n), last.Nics.GetValueOrDefault(n.Name)));
        ImmutableSortedDictionary<string, NicHealth> states = hasSameNics
            ? last!.Nics
            : nics.DistinctBy(n => n.Name, StringComparer.Ordinal).ToImmutableSortedDictionary(n => n.Name, Of, StringComparer.Ordinal);
        var health = new NetworkHealth(failure, states)
        {
            IsPending = NftError is null && refusal is { IsPending: true },
            Connection = connection is null ? null : connection with { IsDown = outage is not null },
            Outage = outage,
            Shortfalls =
                [.. outage is null ? [] : (string[])[outage], .. Plan.Refusals.Where(r => r.Overlay == network && r.IsShortfall).Select(r => r.Reason)],
        };
        return health == last ? last : health;

        NicHealth Of(LocalNicIntent nic)
        {
            string? cause = failure
                ?? Plan.Refusals.FirstOrDefault(r => r.Overlay == network && r.Nic == nic.Name)?.Reason
                ?? Failures.FirstOrDefault(f => f.Step.Origin.Overlay == network && f.Step.Origin.Nic == nic.Name)?.Error;
            NicHealth now = NicHealth.Of(nic, cause) with { IsGuestGone = Plan.Refusals.Any(r => r.Overlay == network && r.Nic == nic.Name && r.IsGuestGone) };
            return last?.Nics.GetValueOrDefault(nic.Name) is { } before && before == now ? before : now;
        }
    }
}
