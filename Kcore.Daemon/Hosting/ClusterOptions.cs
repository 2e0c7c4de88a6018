using System.ComponentModel.DataAnnotations;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for finding and joining the other nodes.</summary>
internal sealed class ClusterOptions
{
    public const string Section = "Cluster";

    [Setting("UDP and TCP port for messages between nodes", Flag = "--gossip-port")]
    [Range(1, 65535, ErrorMessage = "cluster.gossipPort: 1 to 65535")]
    public int GossipPort { get; set; } = 7946;

    [Setting("TCP port of the Raft log", Flag = "--raft-port")]
    [Range(1, 65535, ErrorMessage = "cluster.raftPort: 1 to 65535")]
    public int RaftPort { get; set; } = 7947;

    [Setting(
        "Members that multicast does not reach: `HOST[:PORT]` or `[IPV6]:PORT`, separated by commas, or a list in the file. "
            + "The port is that of gossip or of WireGuard",
        Flag = "--join")]
    public string? Join { get; set; }

    [Setting(
        "With `mdns`, the node searches the LAN for other nodes by multicast DNS. With `off`, it uses only `join`",
        Flag = "--discovery")]
    [RegularExpression("^(mdns|off)$", ErrorMessage = "cluster.discovery: mdns or off")]
    public string Discovery { get; set; } = "mdns";

    [Setting("File with the cluster key", Flag = "--cluster-key-file")]
    [Required]
    public string KeyFile { get; set; } = "/etc/kcore/cluster.key";

    [Setting(
        "With `auto`, the node founds a cluster if no node answers. With `never`, it waits for an existing one",
        Flag = "--found")]
    [RegularExpression("^(auto|never)$", ErrorMessage = "cluster.found: auto or never")]
    public string Found { get; set; } = "auto";
}
