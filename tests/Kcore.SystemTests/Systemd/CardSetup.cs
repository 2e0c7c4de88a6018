namespace Kcore.SystemTests.Systemd;

/// <summary>How a host configures its only card.</summary>
/// <param name="Text">The content of the file. <c>ADDRESS</c> stands for the address of the host.</param>
/// <param name="NewRoute">Lines that add a route if they are appended to the file.</param>
/// <param name="Apply">Applies the file.</param>
internal sealed record CardSetup(string Service, string File, string Text, string NewRoute, string Apply)
{
    public const string Static = "iface eth0 inet static\n address ADDRESS/24\n gateway 10.77.0.254\n";

    public static CardSetup IfupdownDhcp { get; } = Ifupdown("iface eth0 inet dhcp\n");

    public static CardSetup IfupdownStatic { get; } = Ifupdown(Static);

    public static CardSetup NetworkdDhcp { get; } = Networkd("DHCP=ipv4\n");

    public static CardSetup NetworkdStatic { get; } = Networkd("Address=ADDRESS/24\nGateway=10.77.0.254\n");

    public static CardSetup Ifupdown(string stanzas, string start = "auto") => new(
        "networking",
        "/etc/network/interfaces.d/lan",
        $"{start} eth0\n{stanzas}\n",
        " up ip route add 172.31.0.0/16 via 10.77.0.253\n",
        "ifdown eth0; ifup eth0; ifup --all");

    public static CardSetup Networkd(string lines) => new(
        "systemd-networkd",
        "/etc/systemd/network/10-lan.network",
        $"[Match]\nName=eth0\n[Network]\nIPv6AcceptRA=yes\n{lines}\n",
        "[Route]\nDestination=172.31.0.0/16\nGateway=10.77.0.253\nGatewayOnLink=yes\n",
        "networkctl reload");

    public static CardSetup Netplan(string line, string route) => new(
        "systemd-networkd",
        "/etc/netplan/lan.yaml",
        $"network:\n ethernets:\n  eth0:\n   {line}\n   routes:\n   - {{to: {route}, via: 10.77.0.254, on-link: true}}\n",
        "   - {to: 172.31.0.0/16, via: 10.77.0.253, on-link: true}\n",
        "netplan apply");
}
