using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Consensus.State;

/// <summary>Limits of the emergency reserve.</summary>
public static class ReserveLimits
{
    /// <summary>Maximum number of addresses that one node can have in reserve on one network.</summary>
    public const int PerNodeMax = NetworkSpec.EmergencyReserveMax;
}
