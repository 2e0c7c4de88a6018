namespace Kcore.Daemon.Vms.Seed;

/// <summary>
/// Decides by which client id a guest asks for its address. systemd-networkd derives it from /etc/machine-id, which a clone shares with
/// its original, so new guests use their MAC. Earlier guests keep their id, because another one can change their address.
/// </summary>
/// <remarks>The choice is part of the instance id. This id stays for the life of a guest, also in backups.</remarks>
internal static class DhcpIdentity
{
    private const string Suffix = "-mac";

    /// <summary>Returns the instance id of a new guest, which uses its MAC.</summary>
    public static string NewInstance(UInt128 vm) => $"{vm:x32}{Suffix}";

    public static bool IsMac(string instanceId) => instanceId.EndsWith(Suffix, StringComparison.Ordinal);
}
