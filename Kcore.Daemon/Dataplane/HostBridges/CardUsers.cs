namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>The program that configures a network card of the host.</summary>
internal enum CardClient
{
    /// <summary>No known program runs for the card. This is the case for a static address of ifupdown.</summary>
    None,
    Dhclient,
    Dhcpcd,
    Networkd,
    NetworkManager,
}

/// <summary>The programs and devices that use a network card. Pure.</summary>
internal sealed record CardUsers(CardClient Client)
{
    private const string VrrpProtocol = "112";

    /// <summary>ifup or ifdown is running for the card.</summary>
    public bool IsBusy { get; init; }

    /// <summary>netplan has written the file of systemd-networkd.</summary>
    public bool IsNetplan { get; init; }

    /// <summary>Names something that stops working when the card becomes a port of a bridge.</summary>
    public string? Dependant { get; init; }

    /// <param name="text">The output of the verb "inspect" of host-bridge.sh.</param>
    public static CardUsers Parse(string text, string card)
    {
        string[][] lines = [.. text.Split('\n').Select(line => line.Split([' ', '%', ':'], StringSplitOptions.RemoveEmptyEntries))];

        // Without the module raw_diag, the kernel does not tell to which device a raw socket is bound.
        bool isVrrpLocated = Array.Exists(lines, line => line is ["vrrp", _] or ["socket", "raw", _, not "]", VrrpProtocol]);
        var users = new CardUsers(CardClient.None);
        foreach (string[] line in lines)
        {
            users = line switch
            {
                ["client", var name] when Enum.TryParse(name, ignoreCase: true, out CardClient client) => users with { Client = client },
                ["busy"] => users with { IsBusy = true },
                ["netplan"] => users with { IsNetplan = true },
                _ => users with { Dependant = users.Dependant ?? DependantIn(line, card, isVrrpLocated) },
            };
        }

        return users;
    }

    private static string? DependantIn(string[] line, string card, bool isVrrpLocated) => line switch
    {
        ["stacked", var kind, var name] => $"the {kind} device {name}",
        ["nexthop", ..] => "a route with a nexthop object",
        ["vrrp", var device] when device == card => "VRRP (keepalived)",
        ["socket", "raw", .., var device, VrrpProtocol] when device == card || !isVrrpLocated => "VRRP (keepalived)",
        ["socket", "raw", .., var device, "89"] when device == card => "OSPF",
        ["socket", "udp", .., var device, "67"] when device == card => "a DHCP server",
        ["socket", "tcp", "0.0.0.0" or "*", var device, var port] when device == card => $"the server on TCP port {port}",
        _ => null,
    };
}
