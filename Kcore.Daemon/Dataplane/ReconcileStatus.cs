using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;

namespace Kcore.Daemon.Dataplane;

/// <summary>The result of the last pass: how far the kernel matches the wanted state.</summary>
/// <param name="At">When the pass ended.</param>
/// <param name="Took">How long it took.</param>
/// <param name="Networks">The state of the networks, by name.</param>
/// <param name="Error">Why the pass failed as a whole. The other values are then those of an earlier pass.</param>
/// <param name="HeldBack">The number of deletions that are held back.</param>
internal sealed record ReconcileStatus(
    DateTimeOffset At,
    TimeSpan Took,
    ImmutableSortedDictionary<string, NetworkHealth> Networks,
    string? Error,
    int HeldBack,
    string? HeldBackReason,
    ImmutableArray<Advisory> Advisories)
{
    /// <summary>Foreign firewall rules that drop packets that Kcore needs.</summary>
    public ImmutableArray<FirewallBlock> Blocks => Firewall.Blocks;

    /// <summary>The firewalls of other programs, as of the last time they were read.</summary>
    public FirewallReview Firewall { get; init; } = FirewallReview.None;

    /// <summary>Why guests of other hosts cannot be reached from here by routing. Null if they can be reached, or if routing is not needed.</summary>
    public string? Unrouted { get; init; }

    /// <summary>Frames dropped at guests' ports since each port was created, as of the last time the counters were read.</summary>
    public ImmutableArray<GuestDrop> Drops { get; init; } = [];

    /// <summary>The ports whose guests have begun to use their IPv6 addresses (<see cref="GuestGuard.Quiet6"/>), separated by spaces.</summary>
    public string Heard6 { get; init; } = "";

    /// <summary>What the rules of groups did at the ports of this node.</summary>
    public GroupTraffic Groups { get; init; } = GroupTraffic.None;

    /// <summary>The packets that the limits for all guests have stopped within the last hour.</summary>
    public BarredTraffic Barred { get; init; } = BarredTraffic.None;

    /// <summary>The openings of the host's firewall whose limits the kernel has.</summary>
    public FirewallOpenings Limited { get; init; } = FirewallOpenings.None;

    /// <inheritdoc cref="ObservedState.GuestPorts"/>
    public ImmutableArray<GuestPort> GuestPorts { get; init; } = [];

    /// <summary>
    /// How many complete passes have changed the kernel. After a repair, all other values can be the same as before, although a bridge
    /// has a new index.
    /// </summary>
    public long ChangingPasses { get; init; }

    /// <summary>
    /// The status without its times. A loop that waits for a change of it sleeps through passes for guests of other nodes.
    /// </summary>
    public ReconcileStatus Content() => this with { At = default, Took = default };

    /// <summary>The state of a NIC. Null if the pass did not process its present attachment.</summary>
    public NicHealth? Of(AttachmentRecord nic) =>
        Networks.GetValueOrDefault(nic.NetworkName)?.Nics.GetValueOrDefault(nic.Name) is { } health && health.IsOf(nic) ? health : null;

    /// <summary>Returns this status after a partial change that succeeded.</summary>
    public ReconcileStatus With(PartialChange change, DateTimeOffset at, TimeSpan took)
    {
        ImmutableSortedDictionary<string, NetworkHealth>.Builder networks = Networks.ToBuilder();
        foreach (WantedNetwork overlay in change.NewOverlays)
        {
            networks[overlay.Of!.Name] =
                new NetworkHealth(null, ImmutableSortedDictionary.Create<string, NicHealth>(StringComparer.Ordinal));
        }

        foreach ((string network, LocalNicIntent nic) in change.Removed.Select(NicOf))
        {
            networks[network] = networks[network] with { Nics = networks[network].Nics.Remove(nic.Name) };
        }

        foreach ((string network, LocalNicIntent nic) in change.Added.Select(NicOf))
        {
            networks[network] = networks[network] with { Nics = networks[network].Nics.SetItem(nic.Name, NicHealth.Of(nic, null)) };
        }

        return this with { At = at, Took = took, Networks = networks.ToImmutable(), GuestPorts = GuestPorts.RemoveAll(p => change.Devices.Contains(p.Device, StringComparer.Ordinal)) };

        static (string, LocalNicIntent) NicOf(WantedNetwork part) => (part.Links[0].Origin.Overlay, part.Nic!);
    }

    public static ReconcileStatus None { get; } = new(
        DateTimeOffset.MinValue, TimeSpan.Zero, ImmutableSortedDictionary<string, NetworkHealth>.Empty,
        "no pass was made yet", 0, null, []);
}

/// <summary>The number of frames of one guest that were dropped for one reason.</summary>
internal sealed record GuestDrop(string Network, string Nic, string Device, DropReason Reason, FrameCount Count);

/// <param name="Failure">Null if the network is ready.</param>
/// <param name="Nics">The local NICs, by name.</param>
internal sealed record NetworkHealth(string? Failure, ImmutableSortedDictionary<string, NicHealth> Nics)
{
    public bool IsReady => Failure is null;

    /// <inheritdoc cref="Refusal.IsPending"/>
    public bool IsPending { get; init; }

    /// <inheritdoc cref="LocalNetworkIntent.Connection"/>
    public LanConnection? Connection { get; init; }

    /// <summary>Why the uplink carries nothing (<see cref="UplinkCarrier"/>). The NICs are not affected, so that VMs start without the cable.</summary>
    public string? Outage { get; init; }

    /// <summary>Functions that do not work for guests although the network is ready, each with a remedy (<see cref="Refusal.IsShortfall"/>).</summary>
    public ImmutableArray<string> Shortfalls { get; init; } = [];
}

/// <param name="AttachmentId">Identifies the attachment. A NIC that was detached and attached again under the same name has another one.</param>
/// <param name="Failure">Null if the NIC is ready.</param>
internal sealed record NicHealth(string AttachmentId, string? Failure)
{
    /// <summary>Where the NIC was connected at the time of this result.</summary>
    public NicAttachment Attachment { get; init; } = new NicAttachment.Tap();

    /// <inheritdoc cref="Refusal.IsGuestGone"/>
    public bool IsGuestGone { get; init; }

    /// <summary>True if the device passes no frames, because another node owned the NIC at the time of this result.</summary>
    public bool IsClosed => Move is not null;

    /// <inheritdoc cref="LocalNicIntent.Move"/>
    public MoveId? Move { get; init; }

    /// <inheritdoc cref="LocalNicIntent.LacksIpv6"/>
    public bool LacksIpv6 { get; init; }

    /// <summary>The VLANs that the NIC had at the time of this result.</summary>
    public VlanList Vlans { get; init; }

    public static NicHealth Of(LocalNicIntent nic, string? failure) => new(nic.AttachmentId, failure)
    {
        Attachment = nic.Attachment,
        Move = nic.Move,
        LacksIpv6 = nic.LacksIpv6,
        Vlans = nic.Vlans ?? default,
    };

    /// <summary>
    /// True if this result is about the present attachment of the NIC. A NIC whose guest ended may have been connected to another namespace since.
    /// </summary>
    public bool IsOf(AttachmentRecord record) => AttachmentId == record.Key && Attachment == IntentBuilder.Attachment(record);
}

/// <summary>A plan from a new read of the kernel, for display. Nothing was changed.</summary>
internal sealed record PlanReport(DataplanePlan Plan, ImmutableArray<PlanLine> Lines, string Text);

/// <summary>The repair of an object that another program had changed.</summary>
/// <param name="Object">The repaired object, for example "fdb vxlan14458 flood -> 192.0.2.12".</param>
/// <param name="Network">The network that the object serves. Empty if it serves all.</param>
/// <param name="SinceNotification">The time from the kernel's notification to the repair. Null if a periodic pass found the change.</param>
/// <param name="Count">
/// The number of repairs of this object within the last 10 s. From 3 on, another program keeps reverting them, and repairs are limited to one per second.
/// </param>
/// <param name="By">The program that made the change. The kernel names it only for nftables.</param>
internal sealed record DriftRepair(string Object, string Network, TimeSpan? SinceNotification, int Count, string? By = null)
{
    public bool IsFight => Count >= RepairThrottle.FightCount;
}

/// <summary>Receives the results of the data plane. The methods are called on its loop and must not block.</summary>
internal interface IDataplaneObserver
{
    void DriftRepaired(DriftRepair repair);

    void Reconciled(ReconcileStatus status);
}
