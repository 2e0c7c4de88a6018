namespace Kcore.Daemon.Cluster;

/// <summary>
/// The features that a version of Kcore understands in data written by other nodes, as one number. Every node announces its level in its <c>Node</c>
/// fact. A release that adds a command of the log, a format of snapshots, a catalog fact or any other stored data increments the level by one.
/// <c>kctl cluster upgrade</c> relies on this, and allows a downgrade only within a level:
/// <list type="table">
/// <item><term>0</term><description>Versions that announce nothing.</description></item>
/// <item><term>1</term><description>
/// The facts <c>Vm</c> and <c>LogLevel</c>; snapshots that contain the level of the log; routing between hosts.
/// </description></item>
/// <item><term>2</term><description>Reserved addresses, and addresses of short-lived guests.</description></item>
/// <item><term>3</term><description>Released addresses that a NIC with the same name can request again.</description></item>
/// <item><term>4</term><description>Handing over several NICs with one log entry, for moves of running VMs; backup schedules; protected VMs.</description></item>
/// <item><term>5</term><description>Groups of guests; IPv6 addresses of guests.</description></item>
/// <item><term>6</term><description>Published ports of vxlan networks; outgoing rules of groups.</description></item>
/// <item><term>7</term><description>IPv6 addresses in routed networks; published ports at IPv6 addresses; moves of VMs with data disks.</description></item>
/// <item><term>8</term><description>Changes of single settings and published ports of networks; copies of VMs with data disks.</description></item>
/// <item><term>9</term><description>Moves of snapshots with data disks.</description></item>
/// <item><term>10</term><description>Rows of protected VMs that outlast the protection and the VM; copies with labels.</description></item>
/// <item><term>11</term><description>VMs with a UUID, a generation id and a balloon device; routers in VLANs.</description></item>
/// <item><term>12</term><description>
/// Disks that are compared by checksums; moves onto a copy; NICs of VMs that may spoof; read-only disks; schedules that check their backups; tasks;
/// descriptions, labels, passwords and replaced SSH keys of VMs.
/// </description></item>
/// <item><term>13</term><description>
/// Findings and processor models in the catalog; renamed VMs; imported hardware; start orders; TPMs in moves and copies; witnesses.
/// </description></item>
/// <item><term>14</term><description>
/// Flushes that reach replicas; streams for replicas; confirmations of all replicas in one request; failover on the node of the replica.
/// </description></item>
/// <item><term>15</term><description>
/// Identities of VMs in the catalog; schedules with several times, a time zone and a copy at another site; clones with other settings; VMs of dead nodes
/// that are given up for a restore.
/// </description></item>
/// <item><term>16</term><description>
/// The address of the cluster; floating addresses of guests; one MTU for overlays; bridge networks on all nodes; changed uplinks; VLAN trunks;
/// formats of alerts; the former VM of a kept disk; dry runs of moves.
/// </description></item>
/// <item><term>17</term><description>
/// The kinds of images; uploads; the memory that guests report.
/// </description></item>
/// <item><term>18</term><description>
/// The features of CPUs; several NICs of a VM on one network; links that are down; changed hardware; devices of hosts; the list of transfers.
/// </description></item>
/// <item><term>19</term><description>The creators of tokens; the DHCP identity of VMs.</description></item>
/// </list>
/// </summary>
internal static class FeatureLevel
{
    /// <summary>The level of this version.</summary>
    public const int Current = 19;
}

/// <summary>The software of a node, as the node itself reports it.</summary>
/// <param name="Level">See <see cref="FeatureLevel"/>.</param>
/// <param name="Version">For display only; may be empty.</param>
internal sealed record NodeSoftware(int Level, string Version);
