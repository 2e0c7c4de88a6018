using System.Buffers.Binary;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Monitor;

/// <summary>Converts notifications of rtnetlink and nfnetlink into <see cref="KernelChange"/> objects.</summary>
internal static class ChangeDecoder
{
    private const int NftablesSubsystem = 10;
    private const int NetfilterBodyBytes = 4;

    /// <summary>RTM_NEWNETCONF. The body is one byte plus padding (linux/netconf.h).</summary>
    private const ushort NewNetworkSetting = 80;
    private const int SettingBodyBytes = 4;

    /// <summary>Appends the changes in a datagram. If the datagram is malformed, appends a <see cref="KernelChange.Resync"/>.</summary>
    internal static void Decode(ReadOnlySpan<byte> datagram, bool netfilter, List<KernelChange> changes)
    {
        try
        {
            var reader = new MessageReader(datagram);
            while (reader.TryRead(out NetlinkMessage message))
            {
                if ((netfilter ? DecodeNetfilter(message) : DecodeRoute(message)) is { } change)
                {
                    changes.Add(change);
                }
            }
        }
        catch (NetlinkException e)
        {
            changes.Add(new KernelChange.Resync(e.Message));
        }
    }

    private static KernelChange? DecodeRoute(scoped in NetlinkMessage message)
    {
        switch (message.Type)
        {
            // New kernels send this for a bridge whenever it gains or loses a port. It changes nothing in a LinkInfo.
            case Nlm.NewLink when NumberIn(message, Ifla.BodyBytes, Ifla.Event) == Ifla.EventFeatures:
                return null;
            case Nlm.NewLink or Nlm.DelLink:
                bool linkRemoved = message.Type == Nlm.DelLink;
                LinkInfo link = LinkDecoder.Decode(message);
                return LinkDecoder.FamilyOf(message) == Family.Bridge
                    ? new KernelChange.BridgePort(link.Index, link.Name, linkRemoved)
                    : new KernelChange.Link(link, linkRemoved);
            case Nlm.NewAddress or Nlm.DelAddress:
                return AddressDecoder.Decode(message) is { } address
                    ? new KernelChange.Address(address, message.Type == Nlm.DelAddress)
                    : null;
            case Nlm.NewRoute or Nlm.DelRoute:
                return RouteDecoder.Decode(message) is { } route
                    ? new KernelChange.Route(route, message.Type == Nlm.DelRoute)
                    : null;
            case Nlm.NewRule or Nlm.DelRule:
                RuleInfo? rule = RuleInfo.Decode(message);
                return rule is null ? null : new KernelChange.Rule(rule);
            case Nlm.NewNeighbour or Nlm.DelNeighbour:
                return NeighbourDecoder.Decode(message) is { } neighbour
                    ? new KernelChange.Neighbour(neighbour, message.Type == Nlm.DelNeighbour)
                    : null;
            case NewNetworkSetting:
                // Attribute 1 is NETCONFA_IFINDEX.
                return NumberIn(message, SettingBodyBytes, 1) is { } index ? new KernelChange.Setting(index) : null;
            case Nlm.Overrun:
                return new KernelChange.Resync("the kernel reports an overrun");
            default:
                return null;
        }
    }

    /// <summary>Returns the value of an attribute with 32 bits, or null if the message lacks it.</summary>
    private static int? NumberIn(scoped in NetlinkMessage message, int bodyBytes, ushort type)
    {
        AttributeReader attributes = message.Attributes(bodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            if (attribute.Type == type)
            {
                return attribute.AsInt32();
            }
        }

        return null;
    }

    /// <summary>Message types are defined in linux/netfilter/nf_tables.h. In all of them, attribute 1 is the name of the table.</summary>
    private static KernelChange? DecodeNetfilter(scoped in NetlinkMessage message)
    {
        if (message.Type >> 8 != NftablesSubsystem)
        {
            return null;
        }

        int type = message.Type & 0xff;
        if (type == 15)
        {
            return DecodeGeneration(message);
        }

        (NftablesObject What, bool Removed)? kind = type switch
        {
            0 => (NftablesObject.Table, false),
            2 => (NftablesObject.Table, true),
            3 => (NftablesObject.Chain, false),
            5 => (NftablesObject.Chain, true),
            6 => (NftablesObject.Rule, false),
            8 => (NftablesObject.Rule, true),
            9 => (NftablesObject.Set, false),
            11 => (NftablesObject.Set, true),
            12 => (NftablesObject.SetElement, false),
            14 => (NftablesObject.SetElement, true),
            18 or 22 => (NftablesObject.Other, false),
            20 or 24 => (NftablesObject.Other, true),
            _ => null,
        };
        if (kind is not { } known)
        {
            return null;
        }

        string table = "";
        AttributeReader attributes = message.Attributes(NetfilterBodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            if (attribute.Type == 1)
            {
                table = attribute.AsString();
            }
        }

        return new KernelChange.Nftables(message.Payload[0], table, known.What, known.Removed);
    }

    /// <summary>Attributes: NFTA_GEN_ID (1) and NFTA_GEN_PROC_PID (2) are big endian, NFTA_GEN_PROC_NAME (3) is a string.</summary>
    private static KernelChange.NftablesCommit DecodeGeneration(scoped in NetlinkMessage message)
    {
        var commit = new KernelChange.NftablesCommit(0, 0, "", message.Port);
        AttributeReader attributes = message.Attributes(NetfilterBodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            commit = attribute.Type switch
            {
                1 => commit with { Generation = BinaryPrimitives.ReverseEndianness(attribute.AsUInt32()) },
                2 => commit with { ProcessId = BinaryPrimitives.ReverseEndianness(attribute.AsInt32()) },
                3 => commit with { ProcessName = attribute.AsString() },
                _ => commit,
            };
        }

        return commit;
    }
}
