using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Requests;

namespace Kcore.Daemon.Tests.Requests;

public sealed class RequestJsonTests
{
    [Fact]
    public void Null_means_that_a_member_is_not_given()
    {
        CreateNetworkRequest network = Parse("""{"name":"a","vlanId":null,"enableOutboundNat":null,"publish":null,"type":null}""");
        Assert.Equal(("a", 0, false, null, null), (network.Name, network.VlanId, network.EnableOutboundNat, network.Publish, network.Type));
    }

    [Theory]
    [InlineData("""{"name":null}""", "name")]
    [InlineData("""{"name":"a","publish":["80:a:80",null]}""", "$.publish contains null")]
    [InlineData("""{"name":"a","name":"b"}""", "name")]
    [InlineData("""{"name":"a","colour":1}""", "colour")]
    [InlineData("""{"name":"a","vlanId":"seven"}""", "vlanId")]
    [InlineData("{", "")]
    [InlineData("{\"name\":\"\\ud800\"}", "")]
    [InlineData("{\"\\ud800\":1}", "")]
    public void Another_mistake_is_named(string json, string named) =>
        Assert.Contains(named, Assert.ThrowsAny<JsonException>(() => Parse(json)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("536870912")]
    [InlineData("\"512Mi\"")]
    [InlineData("\"512 MiB\"")]
    [InlineData("\"536870912\"")]
    public void A_size_is_a_number_or_has_a_unit(string size) =>
        Assert.Equal(512L << 20, RequestJson.Parse(Encoding.UTF8.GetBytes($$"""{"memoryBytes":{{size}}}"""), ApiJson.Default.SetVmRequest)!.MemoryBytes);

    [Fact]
    public void A_size_that_is_none_is_refused_with_a_valid_one() => Assert.Contains(
        "a valid one is \"1536M\"",
        Assert.ThrowsAny<JsonException>(() => RequestJson.Parse("""{"memoryBytes":"1.5G"}"""u8, ApiJson.Default.SetVmRequest)).Message,
        StringComparison.Ordinal);

    private static CreateNetworkRequest Parse(string json) => RequestJson.Parse(Encoding.UTF8.GetBytes(json), ApiJson.Default.CreateNetworkRequest)!;
}
