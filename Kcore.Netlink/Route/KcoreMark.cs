namespace Kcore.Netlink.Route;

/// <summary>Marks on the links, addresses, neighbours and routes that Kcore creates. They distinguish these objects from those of other programs.</summary>
public static class KcoreMark
{
    /// <summary>Device group (IFLA_GROUP), the ASCII codes of "kc". It is part of the creation message, so a device never exists without the mark.</summary>
    public const uint LinkGroup = 0x6b63;

    /// <summary>Protocol number of addresses (IFA_PROTO), neighbours (NDA_PROTOCOL) and routes (rtm_protocol) that Kcore adds.</summary>
    public const byte Protocol = 0x6b;

    /// <summary>IFA_PROTO of the address of the cluster. It is on a device of the host, but is not one of the host's own addresses.</summary>
    public const byte ClusterAddress = 0x6c;
}
