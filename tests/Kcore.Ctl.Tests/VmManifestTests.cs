using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>How kctl reads manifests of VMs, and how it applies and deletes these VMs.</summary>
public sealed class VmManifestTests
{
    /// <summary>The example from the documentation, with the name of a real image.</summary>
    private const string Printed =
        """
        kind: VM
        metadata:
          name: web-01
        spec:
          cpu: 2
          memoryBytes: "4G"
          storageBackend: filesystem
          storageSizeBytes: "40G"
          nics:
            - network: private
          disks:
            - image: https://example.org/d.qcow2
              sha256: "0123456789012345678901234567890123456789012345678901234567890123"
              format: qcow2
        """;

    private const string Both = $"{Printed}\n---\nkind: Network\nmetadata: {{name: private}}\nspec: {{type: vxlan, gatewayIp: 10.250.0.1}}\n";

    private const string Key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA4ZsNLBfVWUZxyzE/YKnXXZLDtpyBvtUU9jhRDBwS0D me";

    [Fact]
    public void The_printed_manifest_is_accepted_and_means_the_same_as_the_flags_056()
    {
        using var byFile = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        using var byFlags = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        using var kctl = new Kctl { Input = Printed };
        Assert.Equal(ExitCode.Done, kctl.Invoke(byFile.Path, "apply", "-f", "-"));
        Kctl.Run(
            byFlags.Path, "create", "vm", "web-01", "--cpus", "2", "--memory", "4G", "--disk", "40G", "--network", "private",
            "--image", "https://example.org/d.qcow2", "--image-sha256", "0123456789012345678901234567890123456789012345678901234567890123");
        Assert.Equal(["POST /v1/vms?update=true"], byFile.Requests);
        Assert.Equal(byFlags.LastBody, byFile.LastBody.Replace("\"storageBackend\":\"filesystem\",", "", StringComparison.Ordinal).Replace(",\"format\":\"qcow2\"", "", StringComparison.Ordinal));
    }

    [Fact]
    public void Every_field_is_read_under_each_of_its_names_056_057()
    {
        CreateVmRequest vm = Vm(
            $$"""
            kind: vm
            metadata: {name: a}
            spec:
              memory_bytes: 4294967296
              storage_size_bytes: 40 gib
              nics: [{network: x, model: virtio, mac_address: "52:54:00:00:00:01", ip: 10.0.0.9}, {network: y}]
              disks: [{image: debian-13}]
              imageSha256: "ab"
              image_format: raw
              desiredState: stopped
              targetNode: node-b
              restart: always
              hypervisor: qemu
              sshKeys:
              - {{Key}}
              cloudInitUserData: |
                #cloud-config
                packages: [nginx]
            """);
        Assert.Equal(
            (null, 4L << 30, 40L << 30, "stopped", "node-b", "always", "qemu", "#cloud-config\npackages: [nginx]"),
            (vm.Cpu, vm.MemoryBytes, vm.StorageSizeBytes, vm.DesiredState, vm.TargetNode, vm.Restart, vm.Hypervisor, vm.UserData));
        Assert.Equal(
            [new VmNicRequest { Network = "x", Model = "virtio", MacAddress = "52:54:00:00:00:01", Ip = "10.0.0.9" }, new VmNicRequest { Network = "y" }], vm.Nics!.Value.AsEnumerable());
        Assert.Equal([new VmDiskRequest { Image = "debian-13", Sha256 = "ab", Format = "raw" }], vm.Disks!.Value.AsEnumerable());
        Assert.Equal([Key], vm.SshKeys!.Value.AsEnumerable());
    }

    [Theory]
    [InlineData("memoryBytes: 1.5G", "f:3: spec.memoryBytes must be a whole number: '1.5G'", "memoryBytes: \"1536M\"")]
    [InlineData("memoryBytes: much", "f:3: spec.memoryBytes is not a size: 'much'", "memoryBytes: \"4G\"")]
    [InlineData("memory: 4G", "f:3: there is no field spec.memory", "memoryBytes: 4G")]
    [InlineData("memory: 4096", "there is no field spec.memory", "memoryBytes: 4096M")]
    [InlineData("disk: 10G", "there is no field spec.disk", "storageSizeBytes: 10G")]
    [InlineData("disk: 10", "there is no field spec.disk", "storageSizeBytes: 10G")]
    [InlineData("disk: debian-13", "there is no field spec.disk", "disks: [{image: debian-13}]")]
    [InlineData("image: debian-13", "there is no field spec.image", "disks: [{image: debian-13}]")]
    [InlineData("network: private", "there is no field spec.network", "nics: [{network: private}]")]
    [InlineData("sshKey: a", "there is no field spec.sshKey", "sshKeys: [a]")]
    [InlineData("password: secret", "spec.password would be readable", "passwordHash:")]
    [InlineData("labels: {env: prod}", "spec.labels belongs into metadata", "metadata:")]
    [InlineData("cpus: 2", "there is no field spec.cpus", "cpu: 2")]
    [InlineData("cpu: two", "spec.cpu must be a whole number", null)]
    [InlineData("nics: [{netwrk: a}]", "there is no field spec.nics[0].netwrk", "network: a")]
    [InlineData("nics: [{}, {colour: a}]", "there is no field spec.nics[1].colour", "known here: network, ")]
    [InlineData("nics: private", "spec.nics must be a list", null)]
    [InlineData("nics: [private]", "spec.nics[0] must hold fields", null)]
    [InlineData("disks: [{sha256: a}]", "a disk needs an image", "image: debian-13")]
    [InlineData("disks: [{image: https://...}]", "spec.disks[0].image is a placeholder: 'https://...'", "image: debian-13")]
    [InlineData("disks: [{image: debian-13, sha256: <sha256>}]",
        "spec.disks[0].sha256 is a placeholder: '<sha256>'", "it has 64 hexadecimal digits")]
    [InlineData("imageSha256: ab", "spec.imageSha256 needs one disk", "disks: ")]
    [InlineData("{imageFormat: raw, disks: [{image: a, format: raw}]}", "spec.imageFormat is given twice", null)]
    [InlineData("dc: fra1", "spec.dc has no meaning", "kctl get nodes")]
    [InlineData("sshKeys: ['-----BEGIN OPENSSH PRIVATE KEY-----']", "f:3: spec.sshKeys is a private key", "ls ~/.ssh")]
    [InlineData("sshKeys: [~/.ssh/id_ed25519.pub]", "spec.sshKeys is not an SSH public key", null)]
    [InlineData("{userData: a, cloudInitUserData: b}", "spec.userData is given twice", null)]
    public void What_is_not_understood_is_refused_with_its_place_058(string spec, string message, string? next)
    {
        string text = $"kind: VM\nmetadata: {{name: a}}\nspec: {(spec.StartsWith('{') ? spec : $"{{{spec}}}")}\n";
        Problem problem = Assert.Throws<ProblemException>(() => ManifestFile.Parse("f", text)).Problem;
        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Contains(message, problem.Message, StringComparison.Ordinal);
        Assert.StartsWith(next ?? "", problem.Next ?? problem.Details.FirstOrDefault() ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public void Networks_are_made_before_VMs_and_deleted_after_them_059()
    {
        using var daemon = new FakeDaemon(line =>
            line.Contains(Routes.NetworkPlan, StringComparison.Ordinal) ? Reply(Samples.Plan("private"))
            : line.Contains("networks", StringComparison.Ordinal) ? Reply(Samples.Receipt)
            : line.StartsWith("DELETE", StringComparison.Ordinal) ? Reply(Samples.VmReceipt("deleted"))
            : Chunked($$"""{"vm":{{Samples.VmReceipt("updated", ",\"fields\":[\"cpu\",\"memoryBytes\"]")}}}"""));
        using (var kctl = new Kctl { Input = Both })
        {
            Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "apply", "-f", "-"));
            Assert.Equal("created Network 'private' on node node-a\nupdated VM 'web-01' on node node-a (changed: cpu, memoryBytes)\n", kctl.Out);
        }

        using (var kctl = new Kctl { Input = Both })
        {
            Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "delete", "-f", "-", "--force"));
            Assert.StartsWith("deleted VM 'web-01' on node node-a\n", kctl.Out, StringComparison.Ordinal);
        }

        Assert.Equal(
            [
                "POST /v1/network-plan", "POST /v1/vms?dryRun=true&update=true&plannedNetwork=private", "POST /v1/networks?update=true", "POST /v1/vms?update=true",
                "DELETE /v1/vms/web-01?force=true", "DELETE /v1/networks/private",
            ],
            daemon.Requests);
    }

    [Fact]
    public void Create_from_a_file_refuses_a_name_that_is_taken_and_flags_beside_it_066()
    {
        using var daemon = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        foreach (string[] words in new string[][] { ["create", "-f", "-"], ["create", "vm", "-f", "-"], ["create", "vms", "-f", "-"] })
        {
            using var kctl = new Kctl { Input = Printed };
            Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, words));
        }

        Assert.Equal(Enumerable.Repeat("POST /v1/vms", 3), daemon.Requests);
        Assert.Contains("--cpus cannot be given beside -f", Kctl.Run(daemon.Path, "create", "vm", "-f", "-", "--cpus", "3").Error, StringComparison.Ordinal);
        Assert.Contains("'web' cannot be given beside -f", Kctl.Run(daemon.Path, "create", "vm", "web", "-f", "-").Error, StringComparison.Ordinal);
        using var network = new Kctl { Input = Printed };
        Assert.Equal(ExitCode.Usage, network.Invoke(daemon.Path, "create", "network", "-f", "-"));
        Assert.Equal(3, daemon.Requests.Count);
    }

    [Fact]
    public void Nothing_is_created_if_a_later_VM_is_refused()
    {
        using var daemon = new FakeDaemon(line => line.Contains(Routes.NetworkPlan, StringComparison.Ordinal)
            ? Reply(Samples.Plan("private"))
            : Reply("""{"code":"InvalidArgument","message":"cpu must be 1 to 256, not 0","details":[]}""", 400));
        foreach (string[] words in new string[][] { ["apply", "-f", "-"], ["apply", "-f", "-", "--dry-run"] })
        {
            using var kctl = new Kctl { Input = Both };
            Assert.Equal(ExitCode.Usage, kctl.Invoke(daemon.Path, words));
            Assert.Equal(("", "Error: InvalidArgument: standard input:1: VM 'web-01': cpu must be 1 to 256, not 0\n"), (kctl.Out, kctl.Error));
        }

        Assert.All(daemon.Requests, request => Assert.True(request.Contains("plan", StringComparison.Ordinal) || request.Contains("dryRun=true", StringComparison.Ordinal), request));

        using var accepting = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        using var twice = new Kctl { Input = $"{Printed}\n---\n{Printed}" };
        Assert.Equal(ExitCode.Usage, twice.Invoke(accepting.Path, "apply", "-f", "-"));
        Assert.Contains("VM 'web-01' is described twice", twice.Error, StringComparison.Ordinal);

        string withAddress = Printed.Replace("network: private", "{network: private, ip: 10.250.0.7}", StringComparison.Ordinal);
        foreach ((string name, string error) in ((string, string)[])[("WEB-01", "is described twice"), ("web-02", "has the same address as VM 'web-01': 10.250.0.7")])
        {
            using var kctl = new Kctl { Input = $"{withAddress}\n---\n{withAddress.Replace("web-01", name, StringComparison.Ordinal)}" };
            Assert.Equal(ExitCode.Usage, kctl.Invoke(accepting.Path, "apply", "-f", "-"));
            Assert.Contains(error, kctl.Error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_dry_run_says_what_it_would_create()
    {
        using var there = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        using var only = new Kctl { Input = Printed };
        Assert.Equal(ExitCode.Done, only.Invoke(there.Path, "apply", "-f", "-", "--dry-run"));
        Assert.Equal("would create VM 'web-01' on node node-a\n", only.Out);
        Assert.Equal(["POST /v1/vms?dryRun=true&update=true"], there.Requests);
    }

    [Fact]
    public void Apply_waits_for_networks_and_for_guests()
    {
        using var daemon = new FakeDaemon(line => line switch
        {
            _ when line.Contains(Routes.NetworkPlan, StringComparison.Ordinal) => Reply(Samples.Plan("private")),
            _ when line.EndsWith("/ping", StringComparison.Ordinal) => Reply(Samples.VmPing(true)),
            _ when line.Contains("/v1/vms", StringComparison.Ordinal) => Chunked(Samples.VmCreated),
            _ when line.StartsWith("GET /v1/nodes", StringComparison.Ordinal) => Reply(Samples.Nodes),
            _ when line.StartsWith("GET", StringComparison.Ordinal) => Reply(Samples.Network("Ready")),
            _ => Reply(Samples.Receipt),
        });
        using var kctl = new Kctl { Input = Both };
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "apply", "-f", "-", "--wait"));
        Assert.Equal("GET /v1/vms/web-01/ping", daemon.Requests[^1]);
    }

    private static CreateVmRequest Vm(string text) => Assert.IsType<Manifest.Vm>(Assert.Single(ManifestFile.Parse("f", text))).Request;
}
