namespace Kcore.Daemon.Vms.Seed;

/// <summary>
/// Decides by which client id a guest asks for its address. systemd-networkd derives it from /etc/machine-id, which a clone shares with
/// its original, so new guests use their MAC. Earlier guests keep their id, because another one can change their address.
/// </summary>
/// <remarks>
/// The choice is part of the instance id. This id stays for the life of a guest, also in backups and in the records of older nodes.
/// </remarks>
internal static class DhcpIdentity
{
    private const string Suffix = "-mac";

    /// <summary>Returns the instance id of a new guest that uses its MAC. Null if the guest chooses its client id itself.</summary>
    /// <param name="isClone">A clone always needs an id of its own.</param>
    /// <param name="hasOlderNodes">A start on such a node would change the client id.</param>
    public static string? NewInstance(UInt128 vm, bool isClone, bool hasOlderNodes) =>
        isClone || !hasOlderNodes ? $"{vm:x32}{Suffix}" : null;

    public static bool IsMac(string instanceId) => instanceId.EndsWith(Suffix, StringComparison.Ordinal);
}
