using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Operations.Traces;
using Kcore.Daemon.Requests;
using Kcore.Fuzz.Mutators;
using Kcore.Gossip;

namespace Kcore.Fuzz.Targets;

/// <summary>API requests of users: the JSON and the validation of its content.</summary>
internal static class ApiTargets
{
    public static readonly Func<FuzzTarget>[] All = [Network, Nic, Refusal, Trace];

    public static readonly string[] NetworkSamples =
    [
        """{"name":"prod","type":"vxlan","gatewayIp":"10.250.0.1","internalNetmask":"255.255.255.0","targetNode":"node-b","addressReuse":"quarantine","emergencyReserve":4}""",
        """{"name":"lan","type":"bridge","externalIp":"203.0.113.7","gatewayIp":"10.0.0.1","vlanId":7,"enableOutboundNat":false,"noOutboundNat":true,"uplink":"eth1"}""",
        """{"name":"lab","gatewayIp":"10.40.0.1","publish":["80:web:8080","53:dns:53/udp"],"allowedTcpPorts":[443],"allowedUdpPorts":[67]}""",
    ];

    private static readonly string[] Words =
    [
        "\"externalIp\":\"10.0.0.9\"", "\"internalNetmask\":\"255.255.0.0\"", "\"vlanId\":7", "\"enableOutboundNat\":true", "\"noOutboundNat\":true", "\"targetNode\":\"x\"",
        "\"name\":\"b\"", "\"type\":\"nat\"", "\"vxlan\"", "\"bridge\"", "\"nat\"", "\"/proc/1/ns/net\"", "\"network\":\"x\"", "\"netns\":\"1\"",
        "\"uplink\":\"eth0\"", "\"publish\":[\"1:a:1\"]", "\"8080:web:80/udp\"", "\"allowedTcpPorts\":[22]",
    ];

    private static FuzzTarget Refusal() => Request(
        "api-problem",
        ["""{"code":"Unavailable","message":"node b no longer has VM 'db'","details":["x"],"next":"kctl move vm db --to c"}"""],
        bytes => JsonSerializer.Serialize(JsonSerializer.Deserialize(bytes, ApiJson.Default.Problem)?.Shown()!, ApiJson.Default.Problem));

    // Other nodes must be able to read every network that was accepted.
    private static FuzzTarget Network() => Request(
        "api-create-network",
        NetworkSamples,
        bytes =>
        {
            CreateNetworkRequest request = RequestJson.Parse(bytes, ApiJson.Default.CreateNetworkRequest) ?? throw new JsonException("null");
            (string name, NetworkSpec spec) = NetworkRequest.Check(request);

            // The target is compared with the member that serves the request and never stored.
            NodeId? home = spec.Type == NetworkType.Vxlan ? null : new NodeId(1);
            var claim = new ClaimFact(name, new NetworkUid(5), new ClaimStamp(1, new NodeId(1), 2), new ClaimStamp(1, new NodeId(1), 2), spec with { TargetNode = null }) { Home = home };
            CatalogEntry entry = CatalogEntry.Create(new NodeId(1), FactKeys.Claim(name, home), 1, (ushort)FactKind.Claim, EntryFlags.None, FactCodec.Encode(claim));
            return FactCodec.TryDecode(entry, out ClaimFact? read) && read == claim
                ? claim
                : throw new FuzzFailureException($"Accepted as {claim}, read by others as {read}.", bytes);
        });

    private static FuzzTarget Nic() => Request(
        "api-attach-nic",
        [
            """{"name":"web-01","network":"prod","netns":"web","ifname":"eth0","ip":"10.250.0.9","mac":"52:54:00:12:34:56"}""",
            """{"name":"vm_2","network":"prod","aliases":["db","web"]}""",
        ],
        bytes =>
        {
            AttachNicRequest request = RequestJson.Parse(bytes, ApiJson.Default.AttachNicRequest) ?? throw new JsonException("null");
            NicRequest checkedRequest = NicRequest.Check(request);
            var fact = new NicFact(
                new AttachmentId(1), new NetworkUid(2), checkedRequest.Name, checkedRequest.Mac ?? new([2, 0, 0, 0, 0, 1]), checkedRequest.Address, 3, "tap", checkedRequest.Netns, checkedRequest.Ifname, ObjectState.Pending, null)
            {
                Aliases = checkedRequest.Aliases,
            };
            CatalogEntry entry = CatalogEntry.Create(new NodeId(1), FactKeys.Nic(new AttachmentId(1)), 1, (ushort)FactKind.Nic, EntryFlags.None, FactCodec.Encode(fact));
            return FactCodec.TryDecode(entry, out NicFact? read) && read == fact
                ? fact
                : throw new FuzzFailureException($"Accepted as {fact}, read by others as {read}.", bytes);
        });

    private static FuzzTarget Trace() => new(
        "trace-target",
        new ByteMutator(isBigEndian: true, lengthMax: 300),
        [.. new[] { "db:53/udp", "[2001:db8::5]:80", "10.0.0.2/24", "https://192.0.2.1:8443/" }.Select(Encoding.UTF8.GetBytes)],
        bytes => TraceRequest.Parse("web", Encoding.UTF8.GetString(bytes), ipv6: false))
    {
        IsRefusal = exception => exception is RefusedException,
    };

    public static FuzzTarget Request(string name, string[] samples, Func<byte[], object> read) => new(
        name,
        new JsonMutator(Words),
        [.. samples.Select(Encoding.UTF8.GetBytes)],
        read)
    {
        IsRefusal = exception => exception is JsonException or RefusedException or FormatException,
        Cost = 2,
    };
}
