using System.Globalization;
using System.Net;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>Keys of catalog entries: one letter for the kind, followed by what makes the entry unique within its origin.</summary>
internal static class FactKeys
{
    public const string Node = "n";
    public const string Dissolved = "d";
    public const string LogLevel = "f";
    public const string ClusterAddress = "z";
    public const string HostBridge = "hb";
    public const string Links = "hl";
    public const string Advertised = "hv";
    public const string MeshEnds = "he";
    public const string MeshTest = "ht";
    public const string Reboot = "hr";
    public const string Report = "hn";

    public static string Participation(NetworkUid network) => "p" + Hex(network.Value);

    public static string Nic(AttachmentId attachment) => "i" + Hex(attachment.Value);

    /// <param name="home">
    /// The only node that has the network, for the types nat and bridge. The key is unambiguous, because network names never contain '@'.
    /// </param>
    public static string Claim(string network, NodeId? home = null) => home is { } node ? $"c{network}@{Hex(node.Value)}" : "c" + network;

    public static string Setting(string name) => "s" + name;

    /// <summary>Names of schedules and VMs never contain '/'.</summary>
    public static string Backup(string schedule, string vm) => $"b{schedule}/{vm}";

    public const string Processor = "u";

    public const string Drive = "dr";

    public static string Finding(int slot) => "g" + slot.ToString(CultureInfo.InvariantCulture);

    public static string Floating(int slot) => "fl" + slot.ToString(CultureInfo.InvariantCulture);

    public static string Image(string name) => "im" + Hex(ImageFact.HashOf(name.ToUpperInvariant()));

    public static string Vm(UInt128 id) => "m" + Hex(id);

    public static string Step(UInt128 vm, StepReason reason) => $"j{Hex(vm)}{reason:D}";

    public static string Pool(NetworkUid network) => "o" + Hex(network.Value);

    public static string Lease(AttachmentId attachment) => "l" + Hex(attachment.Value);

    public static string Admission(NodeId node) => "a" + node;

    public static string Removal(NodeId node) => "r" + node;

    public static string Mesh(NodeId node) => "w" + node;

    public static string Parked(NetworkUid network, IPAddress address) => $"e{Hex(network.Value)}{address}";

    public static string Protection(UInt128 vm) => "t" + Hex(vm);

    public static string Move(MoveId move) => "v" + Hex(move.Value);

    public static string Hex(UInt128 id) => id.ToString("x32", CultureInfo.InvariantCulture);
}
