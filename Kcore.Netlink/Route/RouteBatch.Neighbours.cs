using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

public sealed partial class RouteBatch
{
    private const int MacBytes = 6;
    private static readonly PhysicalAddress FloodMac = new(new byte[MacBytes]);

    /// <summary>
    /// Directs frames for a remote MAC address to a tunnel endpoint. The message updates the table of the VXLAN device and that of its bridge together. It also
    /// works if the MAC address moved from another endpoint. In contrast to a deletion followed by an addition, no frames are lost.
    /// </summary>
    /// <remarks>
    /// The state NOARP|REACHABLE marks a static entry in both tables. With PERMANENT, the bridge would treat the MAC address as its own.
    /// </remarks>
    public int ReplaceFdbUnicast(int vxlanIndex, PhysicalAddress mac, IPAddress tunnelEnd)
    {
        CheckMac(mac);
        return PutNeighbour(
            "replace a forwarding entry",
            Nlm.NewNeighbour,
            Nlm.Create | Nlm.Replace,
            Family.Bridge,
            vxlanIndex,
            NeighbourState.NoArp | NeighbourState.Reachable,
            NeighbourFlags.Self | NeighbourFlags.Master,
            mac,
            tunnelEnd);
    }

    /// <summary>
    /// Deletes the forwarding entry of a remote MAC address. Fails with ENOENT if a selected table has no such entry. If both tables are selected and the entry
    /// is missing in the bridge, the kernel does not delete it from the VXLAN device. If only one table has the entry, select only that table.
    /// </summary>
    /// <param name="tunnelEnd">
    /// The current tunnel endpoint of the entry. For any other address, the kernel reports success for the VXLAN table but deletes nothing.
    /// </param>
    /// <param name="tables"><see cref="NeighbourFlags.Self"/>, <see cref="NeighbourFlags.Master"/> or both.</param>
    public int DeleteFdbUnicast(
        int vxlanIndex,
        PhysicalAddress mac,
        IPAddress tunnelEnd,
        NeighbourFlags tables = NeighbourFlags.Self | NeighbourFlags.Master)
    {
        CheckMac(mac);
        return PutNeighbour(
            "delete a forwarding entry", Nlm.DelNeighbour, 0, Family.Bridge, vxlanIndex, NeighbourState.None, tables, mac, tunnelEnd);
    }

    /// <summary>
    /// Adds a tunnel endpoint that receives copies of broadcast, multicast and unknown unicast frames. Succeeds if the endpoint is already in the list.
    /// </summary>
    public int AppendFdbFlood(int vxlanIndex, IPAddress tunnelEnd) => AppendFdbGroup(vxlanIndex, FloodMac, tunnelEnd);

    /// <summary>Adds a tunnel endpoint that receives copies of frames for a multicast MAC address. Succeeds if the MAC has this endpoint already.</summary>
    /// <param name="tunnelEnd">The unspecified address makes the device drop these frames, if no other endpoint is in the list.</param>
    public int AppendFdbGroup(int vxlanIndex, PhysicalAddress mac, IPAddress tunnelEnd) =>
        PutNeighbour(
            "append a flood entry",
            Nlm.NewNeighbour,
            Nlm.Create | Nlm.Append,
            Family.Bridge,
            vxlanIndex,
            NeighbourState.Permanent,
            NeighbourFlags.Self,
            mac,
            tunnelEnd);

    /// <summary>Removes a tunnel endpoint from the flood list.</summary>
    public int DeleteFdbFlood(int vxlanIndex, IPAddress tunnelEnd) =>
        PutNeighbour(
            "delete a flood entry",
            Nlm.DelNeighbour,
            0,
            Family.Bridge,
            vxlanIndex,
            NeighbourState.None,
            NeighbourFlags.Self,
            FloodMac,
            tunnelEnd);

    /// <summary>Binds the MAC address of a local NIC to its bridge port with a static entry. Only the table of the bridge is changed.</summary>
    /// <remarks>
    /// The entry is sticky. Otherwise one frame with this source at a learning port would move it there (<c>br_fdb_update</c>).
    /// </remarks>
    public int ReplaceFdbLocal(int portIndex, PhysicalAddress mac)
    {
        CheckMac(mac);
        return PutNeighbour(
            "pin a MAC to the port",
            Nlm.NewNeighbour,
            Nlm.Create | Nlm.Replace,
            Family.Bridge,
            portIndex,
            NeighbourState.NoArp,
            NeighbourFlags.Master | NeighbourFlags.Sticky,
            mac,
            null);
    }

    /// <summary>Deletes a MAC address from the bridge's table. Fails with ENOENT if the port has no such entry.</summary>
    public int DeleteFdbLocal(int portIndex, PhysicalAddress mac)
    {
        CheckMac(mac);
        return PutNeighbour(
            "unpin a MAC from the port",
            Nlm.DelNeighbour,
            0,
            Family.Bridge,
            portIndex,
            NeighbourState.None,
            NeighbourFlags.Master,
            mac,
            null);
    }

    /// <summary>Sets a permanent ARP or NDP entry. A bridge with neighbour suppression uses it to answer requests on behalf of the remote NIC.</summary>
    public int ReplaceNeighbour(int linkIndex, IPAddress address, PhysicalAddress mac, byte protocol = KcoreMark.Protocol)
    {
        CheckMac(mac);
        return PutNeighbour(
            "replace a neighbour",
            Nlm.NewNeighbour,
            Nlm.Create | Nlm.Replace,
            FamilyOf(address),
            linkIndex,
            NeighbourState.Permanent,
            NeighbourFlags.None,
            mac,
            address,
            protocol);
    }

    /// <summary>Deletes an ARP or NDP entry. Fails with ENOENT if there is none.</summary>
    public int DeleteNeighbour(int linkIndex, IPAddress address) =>
        PutNeighbour(
            "delete a neighbour",
            Nlm.DelNeighbour,
            0,
            FamilyOf(address),
            linkIndex,
            NeighbourState.None,
            NeighbourFlags.None,
            null,
            address);

    /// <summary>
    /// Makes the kernel check with ARP or NDP whether a neighbour is reachable. The entry then contains the answer, or its state becomes "failed" after three
    /// requests.
    /// </summary>
    /// <param name="hasMac">Whether the entry currently has a MAC address. If so, packets are still sent to it until the check has failed.</param>
    public int AskNeighbour(int linkIndex, IPAddress address, bool hasMac) =>
        PutNeighbour(
            "ask a neighbour",
            Nlm.NewNeighbour,
            hasMac ? Nlm.Replace : Nlm.Create,
            FamilyOf(address),
            linkIndex,
            hasMac ? NeighbourState.Probe : NeighbourState.None,
            hasMac ? NeighbourFlags.None : NeighbourFlags.Use,
            null,
            address);

    private static void CheckMac(PhysicalAddress mac)
    {
        if (mac.GetAddressBytes().Length != MacBytes)
        {
            throw new ArgumentException("A MAC has six bytes.", nameof(mac));
        }
    }

    private int PutNeighbour(
        string verb,
        ushort type,
        ushort messageFlags,
        byte family,
        int linkIndex,
        NeighbourState state,
        NeighbourFlags flags,
        PhysicalAddress? mac,
        IPAddress? destination,
        byte protocol = 0)
    {
        CheckIndex(linkIndex);
        return Add(verb, linkIndex, type, messageFlags, (ref writer) =>
        {
            // struct ndmsg: family, pad[3], index, state, flags, type.
            Span<byte> body = writer.Take(Nda.BodyBytes);
            body[0] = family;
            BinaryPrimitives.WriteInt32LittleEndian(body[4..], linkIndex);
            BinaryPrimitives.WriteUInt16LittleEndian(body[8..], (ushort)state);
            body[10] = (byte)flags;
            if (mac is not null)
            {
                writer.PutMac(Nda.LinkAddress, mac);
            }

            if (destination is not null)
            {
                writer.PutAddress(Nda.Destination, destination);
            }

            if (protocol != 0)
            {
                writer.PutByte(Nda.Protocol, protocol);
            }
        });
    }
}
