using System.CommandLine;
using System.CommandLine.Parsing;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Networks;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Schemas;
using Kcore.Transfers.Manifests;

namespace Kcore.Daemon.Tests.Catalog.Validation;

/// <summary>A change of any member of a network is a difference and survives each conversion, or is a listed exception.</summary>
public sealed class NetworkMemberTests
{
    private const string Nat = "'type': 'nat', 'gatewayIp': '10.88.0.1'";
    private const string Vlan = $"{Nat}, 'vlanId': 7, 'externalIp': '192.168.100.10/24'";
    private const string Bridge = "'type': 'bridge', 'gatewayIp': '10.88.0.1'";
    private const string Lan = $"{Bridge}, 'allNodes': true";
    private const string Vxlan = "'type': 'vxlan', 'gatewayIp': '10.88.0.1'";
    private const string Routed = "'type': 'routed', 'podCidr': '10.244.0.0/16'";

    /// <summary>Each example is a network and a new value of one member.</summary>
    private static readonly Example[] Examples =
    [
        new(Nat, "'type': 'vxlan'"),
        new(Bridge, "'allNodes': true"),
        new(Nat, "'gatewayIp': '10.88.0.2'"),
        new(Lan, "'gatewayIp': '10.88.0.2'"),
        new(Vxlan, "'internalNetmask': '255.255.0.0'"),
        new(Lan, "'internalNetmask': '255.255.0.0'"),
        new(Routed, "'podCidr': '10.245.0.0/16'"),
        new(Routed, "'nodePrefix': 26"),
        new(Nat, "'externalIp': '192.0.2.9'"),
        new(Vlan, "'externalIp': '192.168.100.10/23'"),
        new(Bridge, "'vlanId': 7"),
        new(Vlan, "'vlanRouter': '192.168.100.1'"),
        new($"{Bridge}, 'uplink': 'none'", "'enableOutboundNat': true"),
        new(Vxlan, "'noOutboundNat': true"),
        new(Routed, "'noOutboundNat': true"),
        new(Nat, "'targetNode': 'node-b'"),
        new(Bridge, "'uplink': 'eth1'"),
        new(Lan, "'nodeUplinks': {'node-b': 'eth1'}"),
        new(Bridge, "'moveHostIp': true"),
        new(Vxlan, "'publish': ['8080:web:80/tcp']"),
        new(Nat, "'allowedTcpPorts': [443]"),
        new(Nat, "'allowedUdpPorts': [53]"),
        new(Vxlan, "'exclude': ['10.88.0.7', '10.88.0.20-10.88.0.29']"),
        new(Vxlan, "'encryption': 'wireguard'"),
        new(Vxlan, "'encryption': 'none'"),
        new(Routed, "'encryption': 'none'"),
        new(Vxlan, "'addressReuse': 'quarantine'"),
        new(Vxlan, "'emergencyReserve': 4"),
        new(Vxlan, "'isolated': true"),
        new(Vxlan, "'publicAccess': true"),
        new(Routed, "'publicAccess': true"),
        new(Vxlan, "'dhcp': true"),
        new(Vxlan, "'adopt': 'reserved'"),
        new(Nat, "'ipv6': true"),
        new($"{Routed}, 'ipv6': true", "'ipv6Prefix': '2001:db8:5:1::/64'"),
    ];

    private static JsonTypeInfo<CreateNetworkRequest> Contract => ApiJson.Default.CreateNetworkRequest;

    private static Block Schema => NetworkSchema.Network;

    /// <summary>The address of the host moves only once, so the network does not store that flag.</summary>
    private static IEnumerable<Example> Stored => Examples.Where(example => example.Member != "moveHostIp");

    [Fact]
    public void Every_member_of_a_request_has_a_row_and_an_example()
    {
        string[] members = [.. Contract.Properties.Select(member => member.Name).Where(name => name != "name").Order()];

        Assert.Equal(members, NetworkField.All.Select(row => row.Member).Order());
        Assert.Equal(members, Examples.Select(example => example.Member).Distinct().Order());
    }

    [Fact]
    public void Every_member_of_a_change_is_a_flag_of_set() => Assert.Equal(
        ApiJson.Default.ChangeNetworkRequest.Properties.Select(member => member.Name).Where(name => name != "unpublish").Order(),
        NetworkField.All.Where(row => row.ChangeHelp is not null).Select(row => row.Member).Order());

    /// <summary>A node joins and leaves a network without a change of its settings.</summary>
    [Fact]
    public void Every_member_of_a_specification_changes_in_an_example() => Assert.Equal(
        [nameof(NetworkSpec.Nodes)],
        from property in typeof(NetworkSpec).GetProperties(BindingFlags.Public | BindingFlags.Instance)
        where property.CanWrite && Examples.All(e => Equals(property.GetValue(SpecOf(e.Before)), property.GetValue(SpecOf(e.After))))
        select property.Name);

    [Fact]
    public void Every_label_has_a_member_of_the_description() => Assert.Empty(
        NetworkField.All.Where(row => row.Label is not null).Select(row => row.Member)
            .Except(ApiJson.Default.NetworkDetail.Properties.Select(member => member.Name)));

    [Fact]
    public void A_change_of_any_member_is_a_difference() => Assert.All(Stored, example =>
    {
        Assert.NotEmpty(SpecOf(example.After).DifferencesFrom(SpecOf(example.Before)));
        Assert.Empty(SpecOf(example.After).DifferencesFrom(SpecOf(example.After)));
    });

    /// <summary>Another type also has other defaults.</summary>
    [Fact]
    public void A_difference_names_a_field_that_the_network_takes() => Assert.All(Stored.Where(e => e.Member != "type"), example =>
    {
        SpecDifference difference = Assert.Single(SpecOf(example.After).DifferencesFrom(SpecOf(example.Before)));
        Assert.True(NetworkField.Named(difference.Field).Types.HasFlag(Enum.Parse<NetworkTypes>(example.After.Type!, ignoreCase: true)));
    });

    [Fact]
    public void Set_gives_a_network_the_same_settings_as_create() => Assert.All(
        Examples.Where(example => NetworkField.Named(example.Member).ChangeHelp is not null),
        example =>
        {
            NetworkField row = NetworkField.Named(example.Member);
            string words = string.Join(' ', row.WordsIn(example.After).Select(word => $"{row.Flag} {word}"));
            ChangeNetworkRequest change = Parsed(NetworkFlags.ForChange(), new ChangeNetworkRequest(), words);
            NetworkSpec changed = SpecOf(NetworkRequest.Changed(Described(example.Before), change));

            Assert.Equal(SpecOf(example.After), changed);
            Assert.All(changed.DifferencesFrom(SpecOf(example.Before)), difference => Assert.True(difference.IsChangeable));
        });

    [Fact]
    public void Set_keeps_every_member_that_it_does_not_name() => AssertSurvives(
        request => NetworkRequest.Changed(Described(request), new ChangeNetworkRequest()));

    /// <summary><c>kctl get networks -o yaml</c> and backups describe a network with such a manifest.</summary>
    [Fact]
    public void A_manifest_has_every_member() => AssertSurvives(request =>
    {
        JsonObject manifest = ManifestList.Manifest("Network", new() { ["name"] = request.Name }, JsonOf(Described(request)));
        return ((Manifest.Network)ManifestFile.Parse("test", manifest.ToJsonString())[0]).Request;
    });

    [Fact]
    public void A_suggested_command_has_every_member_or_there_is_none()
    {
        string[] withoutFlag = ["nodeUplinks", "allowedTcpPorts", "allowedUdpPorts"];
        Assert.All(Examples, example =>
        {
            NetworkSpec spec = SpecOf(example.After);
            Assert.All([KctlCommand.Of(example.After), KctlCommand.Of("lab", spec, spec.TargetNode)], suggested =>
                Assert.Equal(withoutFlag.Contains(example.Member) ? null : spec, suggested is null ? null : SpecOf(RequestIn(suggested))));
        });

        Assert.True(RequestIn(KctlCommand.Of(Examples.Single(example => example.Member == "moveHostIp").After)!).MoveHostIp);
    }

    [Fact]
    public void The_codec_keeps_every_member() => Assert.All(Examples, example =>
    {
        NetworkSpec spec = SpecOf(example.After);
        var stamp = new ClaimStamp(7, TestFacts.A, 1);
        bool isOnOneNode = spec is { Type: not NetworkType.Vxlan, AllNodes: false };
        var claim = new ClaimFact("lab", new NetworkUid(5), stamp, stamp, spec) { Home = isOnOneNode ? TestFacts.A : null };

        Assert.True(FactCodec.TryDecode(TestFacts.Claim(claim), out ClaimFact? read));
        Assert.Equal(spec, read.Spec);
    });

    [Fact]
    public void The_provider_keeps_every_member() => AssertSurvives(request =>
    {
        Value planned = Plan.Of(Schema, Value.Null, StateOf(request)).State;
        return NetworkResource.ForDaemon(JsonValues.ToContract(Schema, Schema.WithoutDefaults(planned), Contract), planned);
    });

    [Fact]
    public void The_provider_plans_every_change_and_replaces_a_network_only_if_it_must() => Assert.All(Stored, example =>
    {
        Plan plan = Plan.Of(Schema, StateOf(example.Before), StateOf(example.After));

        Assert.NotEqual(StateOf(example.Before), plan.State);
        Assert.Equal(SpecOf(example.After).DifferencesFrom(SpecOf(example.Before)).All(d => d.IsChangeable), plan.Replacing.IsEmpty);
    });

    [Theory]
    [InlineData(NetworkTypes.Nat, Nat)]
    [InlineData(NetworkTypes.Bridge, Bridge)]
    [InlineData(NetworkTypes.Vxlan, Vxlan)]
    [InlineData(NetworkTypes.Routed, Routed)]
    public void A_type_refuses_the_members_that_it_does_not_take_and_suggests_a_valid_command(NetworkTypes type, string network) =>
        Assert.All(Examples.Where(example => !NetworkField.Named(example.Member).Types.HasFlag(type) && !example.IsNeutral), example =>
        {
            CreateNetworkRequest request = (example with { Network = network }).After;
            Problem refusal = Assert.Throws<RefusedException>(() => SpecOf(request)).Problem;

            Assert.Equal(ErrorCode.InvalidArgument, refusal.Code);
            if (example.Member != "nodeUplinks")
            {
                _ = SpecOf(RequestIn(refusal.Remedy!));
            }
        });

    [Theory]
    [InlineData("'encryption': 'none', 'adopt': ' Any', 'addressReuse': 'never', 'emergencyReserve': 0, 'isolated': false, 'exclude': []")]
    [InlineData("'vlanRouter': 'none', 'dhcp': false, 'publicAccess': false, 'publish': [], 'podCidr': ''")]
    public void A_value_that_asks_for_nothing_is_accepted(string members) =>
        Assert.Equal(SpecOf(RequestOf(Bridge)), SpecOf(RequestOf($"{Bridge}, {members}")));

    [Theory]
    [InlineData(Nat)]
    [InlineData(Vlan)]
    [InlineData($"{Bridge}, 'uplink': 'none', 'enableOutboundNat': true")]
    public void A_network_that_always_has_DHCP_refuses_to_be_without_it_in_each_client(string network)
    {
        CreateNetworkRequest present = RequestOf(network);
        JsonObject manifest = ManifestList.Manifest("Network", new() { ["name"] = "lab" }, JsonOf(Described(present)));
        manifest["spec"]!["dhcp"] = false;
        CreateNetworkRequest[] requests =
        [
            Parsed(NetworkFlags.ForCreation(), present, "--dhcp false"),
            NetworkRequest.Changed(Described(present), Parsed(NetworkFlags.ForChange(), new ChangeNetworkRequest(), "--dhcp false")),
            ((Manifest.Network)ManifestFile.Parse("test", manifest.ToJsonString())[0]).Request,
        ];

        Assert.All(requests, request =>
        {
            Problem refusal = Assert.Throws<RefusedException>(() => SpecOf(request)).Problem;
            Assert.Contains("DHCP", refusal.Message, StringComparison.Ordinal);
            Assert.False(SpecOf(RequestIn(refusal.Remedy!)).HasDhcpServer);
        });

        Value config = Schema.WithoutDefaults(StateOf(present));
        Assert.Empty(Tofu.Schemas.Validation.Faults(Schema, config));
        Assert.Equal("dhcp", Assert.Single(Tofu.Schemas.Validation.Faults(Schema, config.With("dhcp", false))).Attribute);
    }

    [Theory]
    [InlineData(Vxlan)]
    [InlineData(Lan)]
    [InlineData(Routed)]
    public void Other_networks_can_be_without_DHCP(string network)
    {
        Assert.False(SpecOf(Parsed(NetworkFlags.ForCreation(), RequestOf(network), "--dhcp false")).HasDhcpServer);
        Assert.Empty(Tofu.Schemas.Validation.Faults(Schema, StateOf(RequestOf(network))));
    }

    [Fact]
    public void Outbound_NAT_that_is_switched_off_at_the_creation_is_obeyed_or_refused()
    {
        Assert.False(Created(Vxlan, "--enable-outbound-nat false").OutboundNat);
        Assert.False(Created(Routed, "--enable-outbound-nat false").OutboundNat);
        Assert.True(Created(Vxlan, "--no-outbound-nat false").OutboundNat);
        Assert.Throws<RefusedException>(() => Created(Nat, "--enable-outbound-nat false"));
    }

    [Theory]
    [InlineData(Routed, "--enable-outbound-nat --no-outbound-nat")]
    [InlineData(Vxlan, "--ipv6 false --ipv6-prefix 2001:db8:5:1::/64")]
    public void Flags_that_contradict_each_other_are_refused(string network, string flags) => Assert.Contains(
        "exclude each other", Assert.Throws<RefusedException>(() => Created(network, flags)).Message, StringComparison.Ordinal);

    private static NetworkSpec Created(string network, string flags) =>
        SpecOf(Parsed(NetworkFlags.ForCreation(), RequestOf(network), flags));

    private static void AssertSurvives(Func<CreateNetworkRequest, CreateNetworkRequest> convert) =>
        Assert.All(Examples, example => Assert.Equal(SpecOf(example.After), SpecOf(convert(example.After))));

    /// <summary>Adds the uplinks of single nodes, as the service does with its catalog.</summary>
    private static NetworkSpec SpecOf(CreateNetworkRequest request) => NetworkRequest.Check(request).Spec with
    {
        NodeUplinks = NodeUplinks.None.With(TestFacts.B, request.NodeUplinks?.GetValueOrDefault("node-b")),
    };

    /// <summary>Returns the request with which the daemon describes the network.</summary>
    private static CreateNetworkRequest Described(CreateNetworkRequest request) =>
        NetworkRequest.Of(request.Name, SpecOf(request), request.TargetNode) with { NodeUplinks = request.NodeUplinks };

    private static Value StateOf(CreateNetworkRequest request) =>
        JsonValues.FromContract(Schema, NetworkResource.InAttributes(Described(request)), Contract);

    private static CreateNetworkRequest RequestIn(Remedy suggested)
    {
        const string Beginning = "kctl create network lab ";
        Assert.StartsWith(Beginning, suggested.Command, StringComparison.Ordinal);
        return Parsed(NetworkFlags.ForCreation(), new CreateNetworkRequest { Name = "lab" }, suggested.Command![Beginning.Length..]);
    }

    private static T Parsed<T>(NetworkFlags flags, T empty, string words)
    {
        var command = new Command("network");
        foreach (Option option in flags.Options)
        {
            command.Add(option);
        }

        ParseResult parsed = command.Parse([.. CommandLineParser.SplitCommandLine(words)]);
        Assert.Empty(parsed.Errors);
        return flags.AddTo(empty, parsed);
    }

    private static JsonNode JsonOf(CreateNetworkRequest request) => JsonSerializer.SerializeToNode(request, Contract)!;

    /// <summary>If a member is given twice, the last value counts.</summary>
    private static CreateNetworkRequest RequestOf(string members) =>
        JsonSerializer.Deserialize($"{{'name': 'lab', {members}}}".Replace('\'', '"'), Contract)!;

    private sealed record Example(string Network, string Change)
    {
        public string Member => Change.Split('\'')[1];

        public bool IsNeutral => Change.EndsWith($"'{NetworkField.Named(Member).Neutral}'", StringComparison.Ordinal);

        public CreateNetworkRequest Before => RequestOf(Network);

        public CreateNetworkRequest After => RequestOf($"{Network}, {Change}");

        public override string ToString() => $"{Network} with {Change}";
    }
}
