using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>The rules of a node in the mesh. It forwards only the packets that it relays, and those never leave the device.</summary>
internal static class RelayFilter
{
    public const string Ports = "inet mesh_port";

    private const string In = $"iifname \"{MeshAddresses.Device}\"", Out = $"oifname \"{MeshAddresses.Device}\"";

    /// <summary>Apart from the tunnel addresses of encrypted networks, WireGuard admits only the sources of nodes in the mesh.</summary>
    public const string AcceptNodes = $"{In} ip saddr != {MeshPool.Text} accept";

    public const string AcceptRelayed = $"{In} {Out} ip daddr {MeshAddresses.RelayRangeText} accept";

    public static NftSkeleton.SetDefinition Set { get; } = new(NftSkeleton.Inet, "mesh_port", "inet_service", For: NftSkeleton.Uses.Relay);

    public static ImmutableArray<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        // A guest could otherwise send tunnel packets to other nodes with the address of its host.
        new(NftSkeleton.Inet, "relay_forward", "filter", "forward", -21, [AcceptRelayed, $"{In} drop", $"{Out} drop"],
            For: NftSkeleton.Uses.Relay),

        // The route to a relay is gone when the direct path to it is, and WireGuard may still send there.
        new(NftSkeleton.Inet, "relay_out", "filter", "output", -21,
            [$"udp sport @mesh_port oifname != \"{MeshAddresses.Device}\" ip daddr {MeshAddresses.RelayRangeText} drop"],
            For: NftSkeleton.Uses.Relay),
    ];

    public static NftContribution For(NodeIntent self) =>
        new("(mesh)", [(Ports, self.WireguardPort.ToString(CultureInfo.InvariantCulture))]);
}
