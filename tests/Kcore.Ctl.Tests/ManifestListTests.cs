using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The YAML of <c>kctl get</c> is a manifest that <c>kctl apply</c> accepts.</summary>
public sealed class ManifestListTests
{
    private const string Networks = """
        [{"name":"private","type":"vxlan","gatewayIp":"10.250.0.1","internalNetmask":"255.255.255.0","vlan":0,"overlay":true,"bridge":"kbr-private","nodes":3,
          "spec":{"name":"private","type":"vxlan","gatewayIp":"10.250.0.1","vlanId":0,"enableOutboundNat":false,"noOutboundNat":true,"exclude":["10.250.0.9"]}},
         {"name":"web","type":"nat","gatewayIp":"10.9.0.1","internalNetmask":"255.255.255.0","vlan":0,"overlay":false,"bridge":"kbr-web","nodes":1,
          "spec":{"name":"web","type":"nat","gatewayIp":"10.9.0.1","vlanId":0,"enableOutboundNat":true,"noOutboundNat":false,"targetNode":"node-b","publish":["8080:www:80/tcp"]}}]
        """;

    private const string Backups = """
        [{"name":"nightly","state":"Ready","next":"2026-12-23T01:00:00+00:00","vms":[],"spec":{"name":"nightly","to":"/mnt/backup","at":"01:00","nodes":["node-a"],"keepDaily":7}}]
        """;

    private const string Spec = """
        {"name":"web-01","cpu":2,"memoryBytes":4294967296,"nics":[{"network":"private"}],"disks":[{"image":"debian-12"}],"userData":"#cloud-config\nx: 'no'\n","targetNode":"node-a"}
        """;

    [Fact]
    public void Networks_and_VMs_are_printed_as_manifests_with_their_state()
    {
        (ExitCode code, string text, string error) = Kctl.Against(Answer, "get", "all", "-o", "yaml");
        Assert.Equal((ExitCode.Done, ""), (code, error));
        ImmutableArray<Manifest> manifests = ManifestFile.Parse("backup.yaml", text);
        Manifest.Network[] networks = [.. manifests.OfType<Manifest.Network>()];
        Assert.Equal(["private", "web"], networks.Select(n => n.Name));
        Assert.Equal((true, false), (networks[0].Request.NoOutboundNat, networks[0].Request.EnableOutboundNat));
        Assert.Equal(["10.250.0.9"], networks[0].Request.Exclude!.Value.AsEnumerable());
        Assert.Equal(("node-b", "8080:www:80/tcp"), (networks[1].Request.TargetNode, networks[1].Request.Publish!.Value[0]));
        Manifest.Vm vm = Assert.Single(manifests.OfType<Manifest.Vm>());
        CreateBackupRequest backup = Assert.Single(manifests.OfType<Manifest.Backup>()).Request;
        Assert.Equal("web-*", Assert.Single(Assert.Single(manifests.OfType<Manifest.Group>()).Request.Members!.Value));
        Assert.Equal(("nightly", "/mnt/backup", "node-a", 7), (backup.Name, backup.To, Assert.Single(backup.Nodes!.Value), backup.KeepDaily));
        Assert.Equal(("web-01", 4L << 30, "#cloud-config\nx: 'no'\n", "node-a"), (vm.Name, vm.Request.MemoryBytes, vm.Request.UserData, vm.Request.TargetNode));

        // Programs that read the released format still find its members.
        Assert.Contains("\n  bridge: kbr-private\n", text, StringComparison.Ordinal);
        Assert.Contains("\n  state: Running\n", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("get", "network", "web")]
    [InlineData("get", "vm", "web-01")]
    public void One_object_is_printed_as_one_manifest(params string[] words)
    {
        string text = Kctl.Against(Answer, [.. words, "-o", "yaml"]).Out;
        Assert.StartsWith("kind: ", text, StringComparison.Ordinal);
        Assert.Equal(words[2], Assert.Single(ManifestFile.Parse("f", text)).Name);
    }

    [Fact]
    public void A_VM_whose_node_does_not_answer_is_named_and_its_manifest_is_refused()
    {
        (ExitCode code, string text, string error) = Kctl.Against(
            request => request.StartsWith("GET /v1/vms/", StringComparison.Ordinal) ? Reply("""{"code":"Unavailable","message":"node node-a does not answer","details":[]}""", 503) : Answer(request),
            "get", "vms", "-o", "yaml");
        Assert.Equal((ExitCode.Partial, "VM 'web-01' has no spec: node node-a does not answer\n"), (code, error));
        Assert.Contains("spec is required", Assert.Throws<ProblemException>(() => ManifestFile.Parse("f", text)).Problem.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void One_request_gets_the_specs_of_all_VMs()
    {
        string specs = $$"""{"vms":[{"name":"web-01","node":"node-a","spec":{{Spec}}}],"missing":[]}""";
        using var daemon = new FakeDaemon(request => request == "GET /v1/vm-specs" ? Reply(specs) : Answer(request));

        string text = Kctl.Run(daemon.Path, "get", "vms", "-o", "yaml").Out;

        Assert.Equal(["GET /v1/vms", "GET /v1/vm-specs"], daemon.Requests);
        Assert.Equal(Kctl.Against(Answer, "get", "vms", "-o", "yaml").Out, text);
    }

    [Fact]
    public void JSON_stays_the_answer_of_the_daemon()
    {
        string text = Kctl.Against(request => Reply(request.Contains("specs", StringComparison.Ordinal) ? "[]" : Samples.Networks), "get", "networks", "-o", "json").Out;
        Assert.DoesNotContain("kind", text, StringComparison.Ordinal);
        Assert.Contains("newerField", text, StringComparison.Ordinal);
    }

    private static byte[] Answer(string request) => Reply(
        request.Contains("/v1/networks", StringComparison.Ordinal) ? Networks
        : request.Contains("/v1/backups", StringComparison.Ordinal) ? Backups
        : request.Contains("/v1/groups", StringComparison.Ordinal) ? """[{"name":"web","nics":1,"spec":{"name":"web","members":["web-*"]}}]"""
        : request.Contains("/v1/vm-specs", StringComparison.Ordinal) ? """{"vms":[],"missing":["node node-a: no such resource"]}"""
        : request.Contains("/v1/vms/", StringComparison.Ordinal) ? Samples.VmDetail.Replace("\"warnings\":[]", $"\"warnings\":[],\"spec\":{Spec}", StringComparison.Ordinal)
        : $"[{Samples.Vm("web-01")}]");
}
