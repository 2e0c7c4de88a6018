using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Netlink;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>
/// A filter of traffic control on the port of a guest, which keeps the guest closed while Kcore's nftables tables are missing.
/// Their last chain marks the frames to the guest. Without the mark, a frame passes only if it cannot open a connection.
/// </summary>
internal sealed record PortGate(string Device) : KernelEntry(Device)
{
    /// <summary>The ports that have a gate.</summary>
    public const string Ports = "bridge gated";

    private const uint Mark = 0x6b63_0002;

    public static NftSkeleton.SetDefinition PortSet { get; } = new(NftSkeleton.Bridge, "gated", "ifname", For: NftSkeleton.Uses.Gates);

    public static NftSkeleton.ChainDefinition Chain { get; } = new(
        NftSkeleton.Bridge, "gates", "filter", "postrouting", 20, [$"oifname @gated meta mark set {Mark}"], For: NftSkeleton.Uses.Gates);

    public override string Object => "gate";

    public override string WhyGone => "the guest has no rules";

    public override string Text(KernelEntry? old) => "closed while the nftables rules are missing";

    public override void Set(RouteMessages to, KernelEntry? old)
    {
        to.Batch.AddFilterHooks(to.IndexOf(Device));
        to.Batch.AddGate(to.IndexOf(Device), Mark);
    }

    public override void Remove(RouteMessages to) => to.Batch.DeleteGate(to.IndexOf(Device));

    /// <summary>The port has its hooks for filters already.</summary>
    public override bool IsSet(Errno error) => error == Errno.EEXIST;
}
