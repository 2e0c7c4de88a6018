using System.Buffers.Binary;
using System.Collections.Immutable;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

/// <summary>The VLANs of which a bridge port, or a bridge device itself, is a member (<c>bridge vlan show</c>).</summary>
/// <param name="Ranges">The VLAN ids. Both ends belong to a range.</param>
public sealed record BridgeVlans(int LinkIndex, ImmutableArray<(int First, int Last)> Ranges)
{
    /// <summary>BRIDGE_VLAN_INFO_RANGE_END (linux/if_bridge.h). The entry before this one is the start of the range.</summary>
    private const ushort RangeEnd = 1 << 4;

    public bool Contains(int id) => Ranges.Any(r => r.First <= id && id <= r.Last);

    internal static BridgeVlans Decode(scoped in NetlinkMessage message)
    {
        int index = BinaryPrimitives.ReadInt32LittleEndian(message.Body(Ifla.BodyBytes)[4..]);
        List<(int First, int Last)> ranges = [];
        AttributeReader attributes = message.Attributes(Ifla.BodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            AttributeReader nested = attribute.Type == Ifla.AddressFamilies ? attribute.Nested : default;
            while (nested.TryRead(out NetlinkAttribute vlan))
            {
                if (vlan.Type != Ifla.BridgeVlan)
                {
                    continue;
                }

                // struct bridge_vlan_info: flags and id, 16 bits each.
                uint info = vlan.AsUInt32();
                int id = (int)(info >> 16);
                if ((info & RangeEnd) != 0 && ranges.Count > 0)
                {
                    ranges[^1] = (ranges[^1].First, id);
                }
                else
                {
                    ranges.Add((id, id));
                }
            }
        }

        return new BridgeVlans(index, [.. ranges]);
    }
}
