using System.Net;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>Writes the rule that opens one port on one device for some IPv4 addresses, in the language of each firewall.</summary>
internal static class PortPermits
{
    public static FirewallPermit OfUfw(ProbePacket packet, IPNetwork peers)
    {
        string scope = packet.In is null ? $"out on {packet.Out} to {Text(peers)}" : $"in on {packet.In} from {Text(peers)} to any";
        string rule = $"allow {scope} port {packet.DestinationPort} proto {packet.Protocol}";
        return new("ufw", $"{rule} comment kcore", $"delete {rule}");
    }

    /// <summary>A rich rule (firewalld.richlanguage(5)) cannot name a device, so it goes into the zone of the device.</summary>
    /// <param name="zone">Null for the default zone.</param>
    public static FirewallPermit OfFirewalld(ProbePacket packet, IPNetwork peers, string? zone)
    {
        string scope = zone is null ? "" : $"--zone={zone} ";
        string port = $"port port={packet.DestinationPort} protocol={packet.Protocol}";
        string rule = $"'rule family=ipv4 source address={Text(peers)} {port} accept'";
        return new("firewall-cmd", $"{scope}--add-rich-rule={rule}", $"{scope}--remove-rich-rule={rule}");
    }

    public static FirewallPermit OfNft(ProbePacket packet, IPNetwork peers, ForeignChain chain)
    {
        string scope = packet.In is null ? $"oifname \"{packet.Out}\" ip daddr" : $"iifname \"{packet.In}\" ip saddr";
        string match = $"{scope} {Text(peers)} {packet.Protocol} dport {packet.DestinationPort}";
        string comment = $"kcore: {match.Replace("\"", "", StringComparison.Ordinal)}";
        return new("nft", $"insert rule {chain.Family} {chain.Table} {chain.Name} {match} accept comment \"{comment}\"", comment);
    }

    /// <summary>Whether ufw has made a rule of the kernel from the permit.</summary>
    public static bool IsListedByUfw(FirewallPermit permit, DeviceRule rule)
    {
        // Some versions of nft list the protocol twice.
        string[] words = [.. rule.Rest.Split(' ').Where(word => word is not ("meta" or "l4proto" or "udp" or "tcp"))];
        if (words is not ["ip", "saddr" or "daddr", var peers, "dport", var port, "accept"]
            || rule.Devices is not [{ Names: [var device] } match])
        {
            return false;
        }

        string scope = match.IsInput ? $"in on {device} from {peers} to any" : $"out on {device} to {peers}";
        string protocol = rule.Rest.Contains("tcp", StringComparison.Ordinal) ? "tcp" : "udp";
        return permit.Remove == $"delete allow {scope} port {port} proto {protocol}";
    }

    private static string Text(IPNetwork peers) => peers.PrefixLength == 32 ? peers.BaseAddress.ToString() : peers.ToString();
}
