using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary><c>kctl set network</c> sends only what its flags name, so that it keeps what others change at the same time.</summary>
public sealed class SetNetworkTests
{
    private const string Lab = """
        [{"name":"lab","type":"nat","gatewayIp":"10.40.0.1","internalNetmask":"255.255.255.0","vlan":0,"overlay":false,"bridge":"kbr-lab","nodes":1,"spec":{"name":"lab","type":"nat","gatewayIp":"10.40.0.1","enableOutboundNat":true,"targetNode":"node-a","publish":["8080:web:80/tcp","53:dns:53/udp"]}}]
        """;

    [Theory]
    [InlineData("--publish 443:web:443", """{"publish":["443:web:443"]}""")]
    [InlineData("--unpublish 53/udp", """{"unpublish":["53:dns:53/udp"]}""")]
    [InlineData("--unpublish 8080 --publish 8080:db:80", """{"publish":["8080:db:80"],"unpublish":["8080:web:80/tcp"]}""")]
    [InlineData("--enable-outbound-nat=off", """{"enableOutboundNat":false}""")]
    [InlineData("--dhcp --isolated=false --adopt off", """{"isolated":false,"dhcp":true,"adopt":"off"}""")]
    [InlineData("--vlan-router 192.168.100.1", """{"vlanRouter":"192.168.100.1"}""")]
    [InlineData("--external-ip 192.0.2.9 --ipv6-prefix 2001:db8:5:1::/64", """{"externalIp":"192.0.2.9","ipv6Prefix":"2001:db8:5:1::/64"}""")]
    public void Only_the_named_settings_are_sent(string flags, string expected)
    {
        using var daemon = new FakeDaemon(request => Reply(request.Contains("specs", StringComparison.Ordinal) ? Lab : Samples.Receipt));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, ["set", "network", "lab", .. flags.Split(' ')]).Code);
        Assert.Equal(("POST /v1/networks/lab?targetNode=node-a", expected), (daemon.Requests[^1], daemon.LastBody));
    }

    [Theory]
    [InlineData("--unpublish 53")]
    [InlineData("--target-node node-b --dhcp")]
    [InlineData("--target-node node-a")]
    public void What_does_not_exist_is_refused(string flags) =>
        Assert.NotEqual(ExitCode.Done, Kctl.Against(_ => Reply(Lab), ["set", "network", "lab", .. flags.Split(' ')]).Code);
}
