namespace Kcore.Daemon.Consensus.State;

/// <summary>Who can get a released address.</summary>
public enum NextHolder
{
    /// <summary>The network decides (<see cref="Catalog.Facts.AddressReuse"/>).</summary>
    ByNetwork,

    /// <summary>Any NIC, at once. The node has waited long enough after the end of the guest.</summary>
    Anyone,

    /// <summary>As <see cref="ByNetwork"/>. In addition, a NIC with the same name gets the address again if it requests it.</summary>
    SameName,
}
