using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>What an upgrade stores on a host before it drains it. A repeated command reads it, also if it runs on another machine.</summary>
/// <param name="Version">The version for which the host reboots.</param>
/// <param name="BootId">The boot id before that reboot.</param>
/// <param name="NeedsRefill">True until the upgrade has ended its drain. False if the user had drained the node.</param>
internal sealed record RebootMark(string Version, string BootId, bool NeedsRefill);

/// <summary>A node, and what its operating system reports.</summary>
/// <param name="Installed">The version of its package. Null if the installation is incomplete.</param>
/// <param name="RequestsReboot">True if another package has created <c>/run/reboot-required</c>.</param>
internal sealed record UpgradeHost(NodeSummary Node, string Architecture, string? Installed, string BootId, bool RequestsReboot, RebootMark? Mark)
{
    public string Name => Node.Name;

    public bool NeedsRefill => Mark is { NeedsRefill: true };

    /// <summary>True if the user has drained the node.</summary>
    public bool StaysDrained => Node.Drained && !NeedsRefill;

    public bool NeedsInstall(string version) => Installed != version || Node.Version != version;

    public bool NeedsReboot(string version) => RequestsReboot || Mark is null || Mark.Version != version || Mark.BootId == BootId;
}
