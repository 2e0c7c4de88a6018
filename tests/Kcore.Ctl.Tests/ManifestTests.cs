using System.Collections.Immutable;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>How kctl reads manifests, and how it applies and deletes the objects in them.</summary>
public sealed class ManifestTests : IDisposable
{
    private const string Both =
        """
        kind: Network
        metadata:
          name: prod
        spec:
          type: vxlan
          gatewayIp: 10.88.0.1
        ---
        kind: network
        metadata: {name: lan}
        spec: {gateway_ip: 10.99.0.1}
        """;

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    /// <summary>Without these fields, all VMs are backed up, and the keys of the node may log in.</summary>
    [Theory]
    [InlineData("Backup", "vms", "")]
    [InlineData("Backup", "vms", "[]")]
    [InlineData("VM", "sshKeys", "")]
    [InlineData("VM", "sshKeys", "[]")]
    public void An_empty_list_is_refused_where_a_missing_one_means_more(string kind, string field, string value)
    {
        string text = $"kind: {kind}\nmetadata:\n  name: a\nspec:\n  {field}: {value}\n";

        Assert.Contains(
            $"spec.{field} has no entries",
            Assert.Throws<ProblemException>(() => ManifestFile.Parse("f", text)).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Every_field_is_read_under_each_of_its_names_056_057()
    {
        CreateNetworkRequest full = Network("f",
            """
            kind: Network
            metadata:
              name: web
            spec:
              type: nat
              externalIp: 192.0.2.10
              gatewayIp: 10.90.0.1
              internalNetmask: 255.255.0.0
              vlanId: 7
              vlanRouter: 192.0.2.1
              enableOutboundNat: true
              targetNode: node-b
              allowedTcpPorts: [80, 443]
              allowedUdpPorts:
              - 53
              uplink: eth1
              publish: ["8080:web-01:80"]
            """);
        Assert.Equal(
            ("web", "nat", "192.0.2.10", "10.90.0.1", "255.255.0.0", 7, true, false, "node-b", "eth1"),
            (full.Name, full.Type, full.ExternalIp, full.GatewayIp, full.InternalNetmask, full.VlanId, full.EnableOutboundNat, full.NoOutboundNat, full.TargetNode, full.Uplink));
        Assert.Equal("192.0.2.1", full.VlanRouter);
        Assert.Equal([80, 443], full.AllowedTcpPorts!.Value.AsEnumerable());
        Assert.Equal([53], full.AllowedUdpPorts!.Value.AsEnumerable());
        Assert.Equal(["8080:web-01:80"], full.Publish!.Value.AsEnumerable());

        CreateNetworkRequest other = Network("f", "{kind: NETWORK, metadata: {name: a}, spec: {network_type: vxlan, netmask: 255.0.0.0, enable_outbound_nat: false, external_ip: }}");
        Assert.Equal(("vxlan", "255.0.0.0", false, true, null, 0), (other.Type, other.InternalNetmask, other.EnableOutboundNat, other.NoOutboundNat, other.ExternalIp, other.VlanId));
    }

    [Theory]
    [InlineData("YES", true)]
    [InlineData("On", true)]
    [InlineData("TRUE", true)]
    [InlineData("' true '", true)]
    [InlineData("no", false)]
    [InlineData("OFF", false)]
    public void Yes_and_no_are_read_in_every_spelling(string text, bool isolated)
    {
        CreateNetworkRequest request = Network("f", $"{{kind: ' network ', metadata: {{name: a}}, spec: {{gatewayIp: 10.1.1.1/24, netmask: /24, isolated: {text}}}}}");
        Assert.Equal(("10.1.1.1/24", "/24", isolated), (request.GatewayIp, request.InternalNetmask, request.Isolated));
    }

    [Theory]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {gatewayIP: 10.0.0.1}}", "there is no field spec.gatewayIP", "gatewayIp: 10.0.0.1")]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {colour: red}}", "there is no field spec.colour", "known here: type, ")]
    [InlineData("{kind: Network, metadata: {name: a, labels: {}}, spec: {}}", "there is no field metadata.labels", "known here: name")]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {gatewayIp: 10.0.0.1, gateway_ip: 10.0.0.2}}", "spec.gatewayIp is given twice", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {type: nat, networkType: nat}}", "spec.type is given twice, once as networkType", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {vlanId: seven}}", "spec.vlanId must be a whole number", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {vlanId: 99999999999}}", "spec.vlanId must be a whole number", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {enableOutboundNat: perhaps}}", "spec.enableOutboundNat must be true or false", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {allowedTcpPorts: 80}}", "spec.allowedTcpPorts must be a list", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {type: [nat]}}", "spec.type must be one value", null)]
    [InlineData("{kind: Network, metadata: {name: a}, spec: 7}", "spec must hold fields", null)]
    [InlineData("{kind: Network, metadata: {name: a}}", "spec is required", null)]
    [InlineData("{kind: Network, metadata: {}, spec: {}}", "metadata.name is required", null)]
    [InlineData("{metadata: {name: a}, spec: {}}", "kind is required", "kind: Network")]
    [InlineData("{kind: Volume, metadata: {name: a}, spec: {}}", "kind is unknown: 'Volume'", "the kinds are Backup, Group, Network, VM")]
    [InlineData("{kind: VirtualMachine, metadata: {name: a}, spec: {}}", "kind is unknown: 'VirtualMachine'", "kind: VM")]
    [InlineData("{kind: Networks, metadata: {name: a}, spec: {}}", "kind is unknown: 'Networks'", "kind: Network")]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {allowedTcpPort: 80}}", "there is no field spec.allowedTcpPort", "allowedTcpPorts: [80]")]
    [InlineData("{kind: Network, metadata: {name: a}, spec: {<<: 7}}", "<< must name fields to add", null)]
    [InlineData("- a", "a manifest must hold fields", null)]
    [InlineData("a: [", "f:2: ", null)]
    [InlineData("spec: {type: nat\nvlanId: 7}", "may be missing at the end of a line", null)]
    [InlineData(":\n : e\nc:\n ", "kind is required", null)]
    [InlineData("# nothing\n---\n", "f holds no manifest", null)]
    public void What_is_not_understood_is_refused_with_its_place_058(string text, string message, string? next)
    {
        Problem problem = Assert.Throws<ProblemException>(() => ManifestFile.Parse("f", text)).Problem;
        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Contains(message, problem.Message, StringComparison.Ordinal);
        Assert.StartsWith(next ?? "", problem.Next ?? problem.Details.FirstOrDefault() ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public void Null_means_that_a_field_is_not_given()
    {
        CreateNetworkRequest request = Network("f", "{kind: Network, metadata: {name: a}, spec: {type: null, externalIp: ~, targetNode: NULL, publish: null, isolated: ~, vlanId: null, uplink: 'null'}}");
        Assert.Equal((null, null, null, null, null, 0, "null"), (request.Type, request.ExternalIp, request.TargetNode, request.Publish, request.Isolated, request.VlanId, request.Uplink));
    }

    [Fact]
    public void A_merge_key_adds_the_fields_of_other_mappings()
    {
        ImmutableArray<Manifest> all = ManifestFile.Parse("f",
            """
            - kind: Network
              metadata: {name: a}
              spec: &a {type: vxlan, gatewayIp: 10.1.0.1, dhcp: true}
            - kind: Network
              metadata: {name: b}
              spec: {gatewayIp: 10.2.0.1, <<: *a}
            - kind: Network
              metadata: {name: c}
              spec: {<<: [{gateway_ip: 10.3.0.1}, *a]}
            """);
        Assert.Equal(["10.1.0.1", "10.2.0.1", "10.3.0.1"], all.Cast<Manifest.Network>().Select(n => n.Request.GatewayIp));
        Assert.All(all.Cast<Manifest.Network>(), n => Assert.Equal(("vxlan", true), (n.Request.Type, n.Request.Dhcp)));
    }

    [Fact]
    public void A_directory_stands_for_the_manifests_in_it()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kctl");
        try
        {
            // One file as PowerShell saves it, one without a manifest.
            File.WriteAllText(Path.Combine(directory.FullName, "a.yaml"), Both, Encoding.Unicode);
            File.WriteAllText(Path.Combine(directory.FullName, "README.md"), "not a manifest");
            using var daemon = new FakeDaemon(_ => Reply(Samples.Plan("prod", "lan")));
            Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "apply", "-f", directory.FullName, "--dry-run").Code);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    public void A_file_of_brackets_or_without_an_end_is_refused()
    {
        Assert.Contains(
            "levels",
            Assert.Throws<ProblemException>(() => ManifestFile.Parse("f", new string('[', 500_000))).Problem.Message,
            StringComparison.Ordinal);
        Assert.Contains(
            "larger than",
            Assert.Throws<ProblemException>(() => ManifestFile.Read("/dev/zero", () => Stream.Null)).Problem.Message,
            StringComparison.Ordinal);
        Assert.Contains(
            "there is no file",
            Assert.Throws<ProblemException>(() => ManifestFile.Read("/nowhere/at/all", () => Stream.Null)).Problem.Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Whatever_is_in_a_file_is_read_or_refused()
    {
        const string Letters = "{}[]:,-&*!|>'\"%@`#? \n\t\0~\\0aé\ud83d";
        for (int seed = 1; seed <= 20_000; seed++)
        {
            Random random = new(seed);
            char[] text = Both.ToCharArray();
            for (int changes = random.Next(1, 6); changes > 0; changes--)
            {
                text[random.Next(text.Length)] = Letters[random.Next(Letters.Length)];
            }

            try
            {
                ManifestFile.Parse("f", new string(text));
            }
            catch (ProblemException)
            {
                // Most of the random files are refused, as expected.
            }
            catch (Exception e)
            {
                Assert.Fail($"seed {seed}: {e}\n{new string(text)}");
            }
        }
    }

    [Fact]
    public void Apply_makes_all_in_order_and_says_what_was_there_059_060()
    {
        File.WriteAllText(_file, Both);
        int calls = 0;
        using var daemon = new FakeDaemon(line => IsPlan(line) ? Reply(Samples.Plan("prod", "lan")) : Reply(Receipt(calls++ == 0 ? "created" : "unchanged", calls == 1 ? "prod" : "lan")));

        Assert.Equal((ExitCode.Done, "created Network 'prod' on node a\nunchanged Network 'lan' on node a\n", ""), Kctl.Run(daemon.Path, "apply", "-f", _file));
        Assert.Equal(["POST /v1/network-plan", "POST /v1/networks?update=true", "POST /v1/networks?update=true"], daemon.Requests);
        Assert.Contains("\"name\":\"lan\"", daemon.LastBody, StringComparison.Ordinal);
    }

    [Fact]
    public void Apply_names_the_hosts_that_ignore_a_part_of_a_network()
    {
        File.WriteAllText(_file, Both);
        string receipt = Receipt("created", "prod").Replace("}", ",\"warnings\":[\"node b runs version 0.1.0\"]}", StringComparison.Ordinal);
        using var daemon = new FakeDaemon(line => Reply(IsPlan(line) ? Samples.Plan("prod", "lan") : receipt));

        Assert.Contains("'prod': node b runs version 0.1.0\n", Kctl.Run(daemon.Path, "apply", "-f", _file).Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Delete_takes_them_away_from_the_last_to_the_first_and_what_is_gone_is_no_error_059()
    {
        using var daemon = new FakeDaemon(line => line.Contains("lan", StringComparison.Ordinal)
            ? Reply("""{"code":"NotFound","message":"network 'lan' is not known","details":[]}""", 404)
            : Reply(Receipt("deleted", "prod")));
        using var kctl = new Kctl { Input = Both };

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "delete", "-f", "-"));
        Assert.Equal(("deleted Network 'prod' on node a\n", "network 'lan' is not there\n"), (kctl.Out, kctl.Error));
        Assert.Equal(["DELETE /v1/networks/lan", "DELETE /v1/networks/prod"], daemon.Requests);
    }

    [Fact]
    public void A_dry_run_asks_for_one_061()
    {
        File.WriteAllText(_file, Both);
        using var daemon = new FakeDaemon(_ => Reply(Samples.Plan("prod", "lan")));

        Assert.Equal("would create Network 'prod' on node node-a\nwould create Network 'lan' on node node-a\n", Kctl.Run(daemon.Path, "apply", "-f", _file, "--dry-run").Out);
        Assert.Equal(["POST /v1/network-plan"], daemon.Requests);
    }

    [Fact]
    public void Nothing_is_sent_when_a_later_file_is_wrong()
    {
        File.WriteAllText(_file, Both);
        using var daemon = new FakeDaemon(_ => Reply(Receipt("created", "prod")));

        Assert.Equal(ExitCode.Usage, Kctl.Run(daemon.Path, "apply", "-f", _file, "-f", "/nowhere/at/all").Code);
        Assert.Equal(ExitCode.Usage, Kctl.Run(daemon.Path, "apply").Code);
        Assert.Empty(daemon.Requests);
    }

    [Fact]
    public void The_backup_of_many_VMs_with_long_user_data_is_read()
    {
        string data = new('x', 60_000);
        File.WriteAllText(_file, string.Join("---\n", Enumerable.Range(0, 40).Select(i => $"kind: VM\nmetadata: {{name: v{i}}}\nspec: {{userData: {data}, disks: [{{image: debian-12}}]}}\n")));

        Assert.Equal(40, ManifestFile.Read(_file, () => Stream.Null).Length);
    }

    [Fact]
    public void A_refusal_half_way_says_in_one_document_what_was_done_before()
    {
        File.WriteAllText(_file, Both);
        int calls = 0;
        using var daemon = new FakeDaemon(line => IsPlan(line) ? Reply(Samples.Plan("prod", "lan")) : calls++ == 0
            ? Reply(Receipt("created", "prod"))
            : Reply("""{"code":"InvalidArgument","message":"its fields are immutable","details":["type: nat -> vxlan"]}""", 400));

        (ExitCode code, string output, string error) = Kctl.Run(daemon.Path, "apply", "-f", _file, "-o", "json");
        Assert.Equal((ExitCode.Usage, ""), (code, output));
        Assert.Contains("done before: created Network 'prod' on node a", error, StringComparison.Ordinal);
        Assert.Contains("type: nat -> vxlan", error, StringComparison.Ordinal);
    }

    [Fact]
    public void Networks_that_exclude_each_other_are_refused_before_the_first_is_made()
    {
        File.WriteAllText(_file, Both);
        using var daemon = new FakeDaemon(
            _ => Refusal(new Problem(ErrorCode.FailedPrecondition, "subnet overlaps", [], null) { Object = "network/lan" }));
        (ExitCode code, string output, string error) = Kctl.Run(daemon.Path, "apply", "-f", _file);
        Assert.Equal((ExitCode.Refused, ""), (code, output));
        Assert.Contains($"{_file}:8: network 'lan': subnet overlaps", error, StringComparison.Ordinal);
        Assert.Equal(["POST /v1/network-plan"], daemon.Requests);
    }

    private static bool IsPlan(string line) => line.Contains(Routes.NetworkPlan, StringComparison.Ordinal);

    private static CreateNetworkRequest Network(string source, string text) =>
        Assert.IsType<Manifest.Network>(Assert.Single(ManifestFile.Parse(source, text))).Request;

    private static string Receipt(string verb, string name) => $$"""{"verb":"{{verb}}","kind":"Network","name":"{{name}}","node":"a"}""";
}
