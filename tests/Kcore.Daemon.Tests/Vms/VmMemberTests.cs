using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Manifests;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>Each member of <see cref="CreateVmRequest"/> survives each conversion, or is a listed exception.</summary>
public sealed class VmMemberTests
{
    private const string Key = "'sshKeys': ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u me']";

    /// <summary>Each example begins with the member that it tests. Further members make the request valid.</summary>
    private static readonly string[] Examples =
    [
        "'name': 'db'", "'description': 'Shop'", "'labels': {'env': 'prod'}", "'cpu': 3", "'cpuType': 'host'", "'memoryBytes': 268435456",
        "'storageBackend': 'filesystem'", "'storageSizeBytes': 1073741824", "'nics': [{'network': 'lan'}]",
        "'disks': [{'image': 'other'}]", "'storageName': 'fast'",
        "'isos': [{'image': 'setup'}]", "'os': 'other'", "'boot': 'iso', 'os': 'linux'", "'firmware': 'bios'",
        "'hardware': {'machine': 'q35', 'disks': [{'name': 'disk0', 'controller': 'virtio-blk', 'pciAddress': '05.0'}]}",
        "'devices': [{'id': 'usb-1'}]", Key, $"'sshKeysRevision': 2, {Key}", "'password': 'secret'",
        "'passwordHash': '!'", "'userData': '#!/bin/sh\\n'", "'desiredState': 'stopped'", "'restart': 'never'", "'after': 'db'",
        "'afterTimeoutSeconds': 7, 'after': 'db'", "'hypervisor': 'cloud-hypervisor'", "'protect': true", "'copyOn': 'node-b'",
        "'targetNode': 'node-c'", "'anyNode': true", "'shutdownTimeoutSeconds': 600", "'controller': 'ahci'", "'apart': 'dns'",
        "'inheritedGroups': 'db,office'",
    ];

    [Fact]
    public void Every_member_has_an_example() =>
        Assert.Empty(ApiJson.Default.CreateVmRequest.Properties.Select(member => member.Name).Except(Examples.Select(MemberOf)));

    /// <summary>The node decides about the exceptions, or replaces them.</summary>
    [Fact]
    public void A_stored_VM_has_every_member() => Assert.Equal(
        ["cpuType", "storageBackend", "devices", "password", "hypervisor", "protect", "copyOn", "targetNode", "anyNode"],
        LostBy(request => VmRequest.Of(VmJson.Read(VmJson.Write(RecordOf(request)))!, "node-a")));

    /// <summary>Its inherited groups depend on the cluster (<see cref="CloneGroups"/>).</summary>
    [Fact]
    public void A_clone_has_every_member_that_is_not_about_its_host_or_its_state() => Assert.Equal(
        [
            "name", "storageBackend", "isos", "boot", "devices", "password", "desiredState", "protect", "copyOn", "targetNode", "anyNode",
            "inheritedGroups",
        ],
        LostBy(request => CloneJob.RequestFor(request, new CreateVmRequest { Name = "clone" })));

    [Fact]
    public void Set_and_apply_give_a_VM_the_same_settings_as_create() => Assert.All(VmField.All, row =>
    {
        CreateVmRequest asked = RequestOf(Examples.Single(example => MemberOf(example) == row.Member));
        SetVmRequest set = VmField.Fill(new SetVmRequest(), other => other.ChangeHelp is null ? null : JsonOf(asked)[other.Member]);
        VmRecord plain = RecordOf(VmSample.Request), created = RecordOf(asked);

        Assert.Equal(created.Spec, VmComparison.Of(plain, set).Apply(plain).Spec);
        Assert.Equal(created.Spec, VmComparison.Of(plain, asked, VmRequest.Check(asked, null)).Apply(plain).Spec);
        Assert.Empty(VmComparison.Of(created, VmSample.Request, VmRequest.Check(VmSample.Request, null)).Changed);
    });

    [Fact]
    public void Equal_keys_are_a_change_only_for_set()
    {
        CreateVmRequest asked = RequestOf(Key);

        Assert.Equal(RecordOf(asked).Spec, RecordOf(asked).Spec);
        Assert.Empty(VmComparison.Of(RecordOf(asked), asked, VmRequest.Check(asked, null)).Changed);
        Assert.Equal("sshKeys", Assert.Single(VmComparison.Of(RecordOf(asked), new SetVmRequest { SshKeys = asked.SshKeys }).Changed));
    }

    /// <summary>A backup describes its VM with such a manifest.</summary>
    [Fact]
    public void A_manifest_has_every_member_but_the_password() => Assert.Equal(["password"], LostBy(request =>
    {
        JsonObject manifest = ManifestList.Manifest("VM", new() { ["name"] = request.Name }, JsonOf(request with { Password = null }));
        return ((Manifest.Vm)ManifestFile.Parse("test", manifest.ToJsonString())[0]).Request;
    }));

    [Fact]
    public void A_suggested_command_has_every_member_or_there_is_none()
    {
        Assert.Equal(
            ["hardware", "devices", "sshKeysRevision", "password", "passwordHash", "userData"],
            Examples.Where(example => KctlCommand.Of(RequestOf(example)) is null).Select(MemberOf));

        // The only backend is the default.
        Assert.Equal(["storageBackend"], Examples.Where(IsIgnored).Select(MemberOf));

        static bool IsIgnored(string example) => KctlCommand.Of(RequestOf(example)) == KctlCommand.Of(RequestOf(example, skipped: 1));
    }

    [Theory]
    [InlineData("'nics': [{'link': 'down'}]")]
    [InlineData("'nics': [{'model': 'e1000'}]")]
    [InlineData("'nics': [{'network': 'a'}, {'network': 'a', 'vlans': '7'}]")]
    [InlineData("'disks': [{'image': 'a', 'format': 'raw'}]")]
    [InlineData("'disks': [{'name': 'data', 'sizeBytes': 1048576}], 'os': 'linux'")]
    [InlineData("'isos': [{'image': 'a'}, {'image': 'b', 'sha256': 'ab'}]")]
    public void No_command_is_suggested_for_a_NIC_or_a_disk_that_flags_cannot_express(string example) =>
        Assert.Null(KctlCommand.Of(RequestOf(example)));

    private static IEnumerable<string> LostBy(Func<CreateVmRequest, CreateVmRequest> convert) =>
        from example in Examples
        let member = MemberOf(example)
        where !JsonNode.DeepEquals(JsonOf(RequestOf(example))[member], JsonOf(convert(RequestOf(example)))[member])
        select member;

    private static VmRecord RecordOf(CreateVmRequest asked) => VmRequest.Check(asked, null).ToRecord(1, HypervisorKind.QemuKvm, default);

    private static string MemberOf(string example) => example.Split('\'')[1];

    private static JsonNode JsonOf(CreateVmRequest request) => JsonSerializer.SerializeToNode(request, ApiJson.Default.CreateVmRequest)!;

    private static CreateVmRequest RequestOf(string example, int skipped = 0)
    {
        JsonNode request = JsonOf(VmSample.Request);
        foreach ((string member, JsonNode? value) in JsonNode.Parse($"{{{example.Replace('\'', '"')}}}")!.AsObject().Skip(skipped))
        {
            request[member] = value!.DeepClone();
        }

        return request.Deserialize(ApiJson.Default.CreateVmRequest)!;
    }
}
