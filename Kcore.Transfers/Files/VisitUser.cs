using System.Globalization;
using System.Security.Cryptography;

namespace Kcore.Transfers.Files;

/// <summary>
/// The user and the group of libguestfs for one visit of a backup. No account has this id, so no other process can reach the disks. The
/// id is random, because a process that an attack leaves behind must not have the id of a later visit.
/// </summary>
internal sealed record VisitUser(int Id)
{
    /// <summary>
    /// A range that systemd leaves unused (systemd.io/UIDS-GIDS). It is above the default ranges of subordinate ids (login.defs(5)) and of
    /// SSSD (sssd-ldap(5)), and below 2^31, from where some programs fail.
    /// </summary>
    private const int First = 0x7800_0000, End = 0x7ffe_0000;

    /// <returns>Null unless this process is root. libguestfs then runs as the caller.</returns>
    public static VisitUser? Choose() =>
        Environment.IsPrivilegedProcess ? new VisitUser(RandomNumberGenerator.GetInt32(First, End)) : null;

    public override string ToString() => Id.ToString(CultureInfo.InvariantCulture);
}
