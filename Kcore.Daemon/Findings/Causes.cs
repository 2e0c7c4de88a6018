namespace Kcore.Daemon.Findings;

/// <summary>What a finding can follow from. <c>FindingCauses</c> decides whether it does.</summary>
[Flags]
internal enum Causes
{
    None = 0,

    /// <summary>The node of the finding, or the node that it is about, has no link. Or its node has no address.</summary>
    Link = 1,

    /// <summary>Its node and the network that it is about have no link. Or that network is a LAN, and the node has no address.</summary>
    Uplink = 2,

    /// <summary>The default gateway of its node is silent.</summary>
    Gateway = 4,

    /// <summary>There is no quorum. A finding about a VM follows from this only if the VM is protected.</summary>
    Quorum = 8,

    /// <summary>The data directory of its node is full.</summary>
    FullDisk = 16,

    /// <summary>A drive has failed on its node, on the node that it is about, or on the node with the replica of its VM.</summary>
    Drive = 32,

    /// <summary>Its node has no direct connection with the node that it is about, or with the replica of its VM.</summary>
    Cut = 64,
}
