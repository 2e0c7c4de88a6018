using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Catalog.Facts;

// Claims on networks. Reading validates them, because every node configures its host accordingly.
internal static partial class FactCodec
{
    private static ClaimFact Claim(ref MapFields f, ClaimFact? v)
    {
        var claim = new ClaimFact(f.Text(1, v?.Name), new NetworkUid(f.Id(2, v?.Uid.Value)), Stamp(ref f, 3, v?.Created), Stamp(ref f, 4, v?.Stamp), f.Map(5, v?.Spec, Spec))
        {
            Home = f.OptionalId(6, v?.Home?.Value) is { } home ? new NodeId(home) : null,
        };
        return v
            ?? (claim.Spec is { } spec && (spec.Type == NetworkType.Vxlan || spec.AllNodes) != claim.Home is null
                ? throw new WireFormatException("a network on all nodes must have no home node, and every other network needs one")
                : (claim.Home is not null || claim.Spec is { AllNodes: true }) && !ObjectName.IsValid(claim.Name)
                ? throw new WireFormatException("not the name of a network")
                : claim);
    }

    private static NetworkSpec Spec(ref MapFields f, NetworkSpec? v)
    {
        var spec = new NetworkSpec
        {
            Type = (NetworkType)f.Number(1, (ulong?)v?.Type, 255),
            Gateway = f.Address(2, v?.Gateway),
            PrefixLength = (int)f.Number(3, (ulong?)v?.PrefixLength, 32),
            ExternalIp = f.OptionalAddress(4, v?.ExternalIp),
            VlanId = (int)f.Number(5, (ulong?)v?.VlanId, 4094),
            OutboundNat = f.Flag(6, v?.OutboundNat),
            TargetNode = f.OptionalText(7, v?.TargetNode, WireLimits.NameBytes),
            Uplink = f.OptionalText(8, v?.Uplink, DeviceName.MaxLength),
            Ports = f.Value(9, v is { Ports.Rules.IsEmpty: false } ? v.Ports : null, WritePorts, ReadPorts) ?? PortRules.None,
            Excluded = f.Value(10, v is { Excluded.Ranges.IsEmpty: false } ? v.Excluded : null, WriteRanges, ReadRanges) ?? AddressRanges.None,
            Encryption = (Encryption)f.OptionalNumber(11, (ulong?)v?.Encryption, 255),
            Reuse = (AddressReuse)f.OptionalNumber(12, (ulong?)v?.Reuse, 255),
            EmergencyReserve = (int)f.OptionalNumber(13, (ulong?)v?.EmergencyReserve, NetworkSpec.EmergencyReserveMax),
            Isolated = f.OptionalFlag(14, v?.Isolated),
            Dhcp = f.OptionalFlag(15, v?.Dhcp),
            Adoption = (Adoption)f.OptionalNumber(16, (ulong?)v?.Adoption, 255),
            Nodes = f.Value(17, v is not null && v.Nodes != NodeSelection.All ? v.Nodes : null, WriteNodes, ReadNodes) ?? NodeSelection.All,
            ExternalPrefix = (int)f.OptionalNumber(18, (ulong?)v?.ExternalPrefix, 32),
            NodePrefix = (int)f.OptionalNumber(19, (ulong?)v?.NodePrefix, 30),
            Prefix6 = f.OptionalAddress(20, v?.Prefix6),
        };

        // Fields of their own, because released versions do not accept a port rule with more members.
        string[]? hosts = f.List(21, v?.Ports.Hosts, PortRules.Max, static (ref w, host) => w.WriteString(host), static (ref r) => r.ReadString(WireLimits.NameBytes));
        UInt128[]? ids = f.List(22, v?.Ports.HostIds, PortRules.Max, static (ref w, id) => MapFields.WriteId(ref w, id), static (ref r) => MapFields.ReadId(ref r));
        ulong atIpv6 = f.OptionalNumber(23, v?.Ports.AtIpv6);
        IPAddress? router = f.OptionalAddress(24, v?.VlanRouter);
        bool allNodes = f.OptionalFlag(25, v?.AllNodes);
        NodeUplinks uplinks = f.Value(26, v is { NodeUplinks.Entries.IsEmpty: false } ? v.NodeUplinks : null, WriteUplinks, ReadUplinks) ?? NodeUplinks.None;
        ulong floating = f.OptionalNumber(27, v?.Ports.ToFloating);
        ulong onAllCards = f.OptionalNumber(28, v?.Ports.OnAllCards);
        var access = (PublicAccess)f.OptionalNumber(29, (ulong?)v?.PublicAccess, 255);
        bool isClearTextChosen = f.OptionalFlag(30, v?.IsClearTextChosen);
        return v ?? Validated(spec with
        {
            IsClearTextChosen = isClearTextChosen,

            // A value of a newer version must not open the network.
            PublicAccess = Enum.IsDefined(access) ? access : PublicAccess.Closed,
            Ports = WithAddresses(Completed(spec.Ports, hosts, ids, atIpv6, onAllCards), floating),
            VlanRouter = router,
            AllNodes = allNodes,
            NodeUplinks = uplinks,
        });
    }

    private static NetworkSpec Validated(NetworkSpec spec)
    {
        bool isOverlay = spec.Type == NetworkType.Vxlan;
        if (spec.Uplink is not null && !DeviceName.IsUsable(spec.Uplink))
        {
            throw new WireFormatException("not a device name");
        }

        if (spec.AllNodes ? spec is not { Type: NetworkType.Bridge, OutboundNat: false, Uplink: not NetworkSpec.NoUplink } : !spec.NodeUplinks.Entries.IsEmpty)
        {
            throw new WireFormatException("not a bridge network on all nodes");
        }

        // Reject an unknown encryption. Otherwise the network would be created without any.
        if (!Enum.IsDefined(spec.Encryption) || (spec.Encryption != Encryption.None && !isOverlay))
        {
            throw new WireFormatException("not an encryption this version knows");
        }

        bool isOfOverlays = spec.Reuse != AddressReuse.Never || spec.EmergencyReserve != 0 || spec.Isolated || spec.Dhcp || spec.Adoption != Adoption.Any || spec.Nodes != NodeSelection.All || spec.IsRouted;
        if (spec.PrefixLength is < 8 or > 30 || !Enum.IsDefined(spec.Type) || !Enum.IsDefined(spec.Reuse) || !Enum.IsDefined(spec.Adoption) || (isOfOverlays && !isOverlay) || spec.Gateway.GetAddressBytes().Length != 4)
        {
            throw new WireFormatException("not a network this version knows");
        }

        if (spec.IsRouted && !NodeSubnets.IsPossible(spec.PrefixLength, spec.NodePrefix))
        {
            throw new WireFormatException("not a subnet for each node");
        }

        if (spec.VlanRouter is { } router && VlanRequest.ObstacleTo(router, spec) is { } obstacle)
        {
            throw new WireFormatException(obstacle);
        }

        if (spec.Prefix6 is { } prefix && !prefix.Equals(IPAddress.IPv6Any) && !Ipv6.IsPrefix(prefix))
        {
            throw new WireFormatException("not the IPv6 prefix of a network");
        }

        return spec.Excluded.Ranges.All(r => spec.Subnet.Contains(Ipv4.ToAddress(r.First)) && spec.Subnet.Contains(Ipv4.ToAddress(r.Last)))
            ? spec
            : throw new WireFormatException("an excluded address is outside of the subnet");
    }

    private static LanConnection Connection(ref MapFields f, LanConnection? v) =>
        new(f.Text(1, v?.Uplink), f.Text(2, v?.Bridge), (int)f.Number(3, (ulong?)v?.Mtu, int.MaxValue)) { IsDown = f.OptionalFlag(4, v?.IsDown) };

    private static void WriteNodes(ref MessagePackWriter writer, NodeSelection nodes)
    {
        writer.WriteArrayHeader(2);
        foreach (ImmutableArray<NodeId> list in (ImmutableArray<NodeId>[])[nodes.Only, nodes.Without])
        {
            MapFields.WriteList(ref writer, list, static (ref w, node) => MapFields.WriteId(ref w, node.Value));
        }
    }

    private static NodeSelection ReadNodes(ref MessagePackReader reader)
    {
        if (reader.ReadArrayHeader(2) != 2)
        {
            throw new WireFormatException("not a selection of nodes");
        }

        ImmutableArray<NodeId> only = ReadList(ref reader), without = ReadList(ref reader);
        return only.IsEmpty && without.IsEmpty ? throw new WireFormatException("an empty selection of nodes") : new NodeSelection(only, without);

        static ImmutableArray<NodeId> ReadList(ref MessagePackReader reader) =>
            [.. MapFields.ReadList(ref reader, NodeSelection.Max, static (ref r) => new NodeId(MapFields.ReadId(ref r)))];
    }

    private static void WriteUplinks(ref MessagePackWriter writer, NodeUplinks uplinks) =>
        MapFields.WriteList(ref writer, uplinks.Entries, static (ref w, entry) =>
        {
            w.WriteArrayHeader(2);
            MapFields.WriteId(ref w, entry.Node.Value);
            w.WriteString(entry.Device);
        });

    private static NodeUplinks ReadUplinks(ref MessagePackReader reader) => new([.. MapFields.ReadList(ref reader, NodeUplinks.Max, ReadUplink)]);

    private static (NodeId Node, string Device) ReadUplink(ref MessagePackReader reader)
    {
        if (reader.ReadArrayHeader(2) != 2)
        {
            throw new WireFormatException("not the uplink of a node");
        }

        var node = new NodeId(MapFields.ReadId(ref reader));
        string device = reader.ReadString(DeviceName.MaxLength);
        return DeviceName.IsUsable(device) ? (node, device) : throw new WireFormatException("not a device name");
    }

    private static void WritePorts(ref MessagePackWriter writer, PortRules ports)
    {
        writer.WriteArrayHeader(ports.Rules.Length);
        foreach (PublishRule rule in ports.Rules)
        {
            writer.WriteArrayHeader(4);
            writer.WriteUInt64((ulong)rule.Protocol);
            writer.WriteUInt64((ulong)rule.Port);
            writer.WriteUInt64((ulong)rule.TargetPort);

            // Released versions would ignore the whole network if a target had dots.
            writer.WriteString(rule.Nic?.Replace('.', '_') ?? "");
        }
    }

    private static PortRules ReadPorts(ref MessagePackReader reader)
    {
        var rules = ImmutableArray.CreateBuilder<PublishRule>();
        for (int left = reader.ReadArrayHeader(PortRules.Max); left > 0; left--)
        {
            if (reader.ReadArrayHeader(4) != 4)
            {
                throw new WireFormatException("not a port rule");
            }

            var protocol = (TransportProtocol)reader.ReadUInt64(255);
            int port = reader.ReadUInt16();
            int targetPort = reader.ReadUInt16();
            string nic = reader.ReadString(WireLimits.NameBytes);
            if (!Enum.IsDefined(protocol) || port == 0 || targetPort == 0 || (nic.Length > 0 && !ObjectName.IsValid(nic)))
            {
                throw new WireFormatException("not a port");
            }

            rules.Add(new PublishRule(protocol, port, nic.Length == 0 ? null : nic, targetPort));
        }

        return new PortRules(rules.DrainToImmutable());
    }

    /// <param name="ids">Null if a version wrote the rules that knew only the names of hosts.</param>
    /// <param name="atIpv6">0 if a version wrote the rules that published no ports at IPv6 addresses.</param>
    /// <param name="onAllCards">0 if a version wrote the rules that published ports only on the card of the advertised address.</param>
    private static PortRules Completed(PortRules ports, string[]? hosts, UInt128[]? ids, ulong atIpv6, ulong onAllCards)
    {
        int count = ports.Rules.Length;
        if ((hosts?.Length ?? count) != count || (ids?.Length ?? count) != count)
        {
            throw new WireFormatException("not a host for each port rule");
        }

        return new PortRules([.. ports.Rules.Select((rule, i) => rule with
        {
            Host = hosts?[i] is { Length: > 0 } host ? host : null,
            HostId = hosts?[i] is { Length: > 0 } && ids?[i] is { } id && id != 0 ? new NodeId(id) : null,
            AtIpv6 = ((atIpv6 >> i) & 1) != 0,
            OnAllCards = ((onAllCards >> i) & 1) != 0,
        })]);
    }

    /// <param name="floating">See <see cref="PortRules.ToFloating"/>.</param>
    private static PortRules WithAddresses(PortRules ports, ulong floating) => new([.. ports.Rules.Select((rule, i) =>
        ((floating >> i) & 1) == 0 ? rule
        : (rule with { Nic = rule.Nic?.Replace('_', '.') }) is { Floating: not null } toAddress ? toAddress
        : throw new WireFormatException("not a floating address"))]);

    private static void WriteRanges(ref MessagePackWriter writer, AddressRanges excluded)
    {
        writer.WriteArrayHeader(excluded.Ranges.Length);
        foreach (AddressRange range in excluded.Ranges)
        {
            writer.WriteArrayHeader(2);
            writer.WriteUInt64(range.First);
            writer.WriteUInt64(range.Last);
        }
    }

    /// <summary>Accepts only normalized ranges, so that the same set of addresses always has the same encoding.</summary>
    private static AddressRanges ReadRanges(ref MessagePackReader reader)
    {
        var ranges = ImmutableArray.CreateBuilder<AddressRange>();
        for (int left = reader.ReadArrayHeader(AddressRanges.MaxRanges); left > 0; left--)
        {
            if (reader.ReadArrayHeader(2) != 2)
            {
                throw new WireFormatException("not a range");
            }

            var range = new AddressRange(reader.ReadUInt32(), reader.ReadUInt32());
            ranges.Add(range.First <= range.Last ? range : throw new WireFormatException("a range ends before it begins"));
        }

        ImmutableArray<AddressRange> read = ranges.DrainToImmutable();
        var joined = AddressRanges.Of(read);
        return joined.IsWithinBounds && joined.Ranges.AsSpan().SequenceEqual(read.AsSpan())
            ? joined
            : throw new WireFormatException("ranges out of order or too many addresses");
    }
}
