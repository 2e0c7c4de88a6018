using Kcore.Daemon.Dataplane.Apply;

namespace Kcore.Daemon.Dataplane.Entries;

/// <summary>
/// The membership of a bridge of the host in a VLAN. If the bridge filters VLANs, a VLAN device on it carries nothing without this membership. Kcore does not
/// remove it, because it has no mark, and it has no effect without a VLAN device.
/// </summary>
internal sealed record BridgeVlan(string Device, int Id) : KernelEntry(Device)
{
    public override string Object => "vlan";

    public override string Text(KernelEntry? old) => $"vid {Id} self";

    public override void Set(RouteMessages to, KernelEntry? old) => to.Batch.AddBridgeVlan(to.IndexOf(Device), (ushort)Id);
}
