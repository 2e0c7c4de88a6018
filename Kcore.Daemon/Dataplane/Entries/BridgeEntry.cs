using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Apply;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>A MAC behind a port of a bridge of Kcore. MACs behind a tunnel are part of <see cref="TunnelEntry"/>.</summary>
internal sealed record BridgeEntry(string Device, PhysicalAddress Mac, BridgeEntryKind Kind) : KernelEntry(Device)
{
    public bool IsStatic => Kind is BridgeEntryKind.Static or BridgeEntryKind.Sticky;

    public override object Key => (Device, Mac);

    public override string Object => "fdb";

    public override string WhyGone => "no NIC of the network has this MAC";

    public override bool IsOfPort => true;

    public override string Text(KernelEntry? old) =>
        $"{DerivedNames.MacText(Mac)} {(IsStatic ? "static" : "learnt")}{(old is BridgeEntry { IsStatic: true } ? " -> sticky" : "")}";

    public override void Set(RouteMessages to, KernelEntry? old) => to.Batch.ReplaceFdbLocal(to.IndexOf(Device), Mac);

    public override void Remove(RouteMessages to) => to.Batch.DeleteFdbLocal(to.IndexOf(Device), Mac);
}

internal enum BridgeEntryKind
{
    /// <summary>Configured entry. It does not expire, and frames are forwarded to the port.</summary>
    Static,

    /// <summary>A static entry that stays at its port when a frame with its MAC arrives at another one.</summary>
    Sticky,

    /// <summary>Entry learned from traffic. On ports without learning, such entries are leftovers.</summary>
    Dynamic,

    /// <summary>The bridge treats the MAC as its own. For the MAC of a remote guest, this drops all its frames.</summary>
    Local,
}
