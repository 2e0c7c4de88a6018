using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Plugin;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Tests;

public sealed class ConnectionTests
{
    [Theory]
    [InlineData("{}", "", $"socket: {Routes.DefaultSocket}", null)]
    [InlineData("{}", "KCORE_SOCKET=/a,KCORE_HOST=https://b,KCORE_TOKEN=t", "socket: /a", null)]
    [InlineData("{}", "KCORE_HOST=https://b,KCORE_TOKEN=t", "ssh b ", "t")]
    [InlineData("{'host': 'https://c'}", "KCORE_SOCKET=/a,KCORE_TOKEN=t", "ssh c ", "t")]
    [InlineData("{'socket': '/d', 'token': 'u'}", "KCORE_HOST=https://b,KCORE_TOKEN=t", "socket: /d", "u")]
    public void The_block_takes_precedence_over_the_variables_of_kctl(string block, string variables, string place, string? token)
    {
        ApiEndpoint endpoint = Connection.EndpointOf(Examples.Parse(Connection.Schema, block), name => LabelText.Parse(variables).GetValueOrDefault(name));
        using var request = new HttpRequestMessage();
        endpoint.Address(request.Headers);
        Problem lost = endpoint.Lost("lost").Problem;

        Assert.Contains(place, $"{lost.Details[0]} {lost.Next}", StringComparison.Ordinal);
        Assert.Equal(token, request.Headers.Authorization?.Parameter);
    }

    [Fact]
    public void An_unknown_host_and_one_for_ssh_are_refused()
    {
        Assert.Throws<ProblemException>(() => Connection.EndpointOf(Value.Null.With("host", Value.Unknown), _ => null));
        Assert.Throws<ProblemException>(() => Connection.EndpointOf(Value.Null.With("host", "ssh://root@node-a"), _ => null));
    }
}
