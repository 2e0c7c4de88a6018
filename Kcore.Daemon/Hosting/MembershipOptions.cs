using System.ComponentModel.DataAnnotations;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for detecting failed nodes.</summary>
internal sealed class MembershipOptions
{
    public const string Section = "Membership";

    [Setting(
        "`lan` detects a crash [within seconds](../performance.md#changes-in-the-cluster). With `lan-safe`, a node is not "
            + "declared dead before 8 s of silence",
        Flag = "--membership-profile")]
    [RegularExpression("^(lan|lan-safe)$", ErrorMessage = "membership.profile: lan or lan-safe")]
    public string Profile { get; set; } = "lan";
}
