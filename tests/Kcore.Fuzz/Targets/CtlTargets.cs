using System.Buffers.Binary;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.ClusterTests;
using Kcore.Ctl.Containers;
using Kcore.Ctl.Docker;
using Kcore.Ctl.Upgrades;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Manifests;

namespace Kcore.Fuzz.Targets;

/// <summary>Files that users pass to kctl, and the output of kctl as its input.</summary>
internal static class CtlTargets
{
    public static readonly Func<FuzzTarget>[] All =
        [Manifests, Networks, Vms, DockerRequests, BackupDisks, VlanLists, HostFacts, GuestOutput];

    /// <summary>The console of a VM of <c>kctl cluster test</c>. A measurement is a finite number that is not negative, or none.</summary>
    private static FuzzTarget GuestOutput() => new(
        "ctl-guest-output",
        new ByteMutator(isBigEndian: true),
        [
            "200 packets transmitted, 197 received, 1.5% packet loss\r\nrtt min/avg/max/mdev = 0.210/1.113/41.500/1.303 ms"u8.ToArray(),
            "200 packets transmitted, 197 packets received, 1% packet loss\r\nround-trip min/avg/max = 0.210/1.113/41.500 ms"u8.ToArray(),
            "oldbytes=1000 oldtime=10.50\r\n[   12.1] eth0: a message\r\nnewbytes=375001000 newtime=13.50\r\n"u8.ToArray(),
            "flushes=100 milliseconds=250\r\n"u8.ToArray(),
            "mark=0A1B2C3D4E5F6071\r\n"u8.ToArray(),
        ],
        bytes =>
        {
            string output = Encoding.UTF8.GetString(bytes);
            double? number = GuestScripts.DowntimeMilliseconds(output)
                ?? GuestScripts.MegabitsPerSecond(output)
                ?? GuestScripts.FlushMilliseconds(output);
            if (number is < 0 or double.PositiveInfinity or double.NaN)
            {
                throw new FuzzFailureException($"measured {number}", bytes);
            }

            return (object?)number ?? GuestScripts.Value(output, "mark");
        })
    {
        // Each result is a match with groups, and a regular expression allocates states when it first sees an input.
        AllocationBase = 4 * 1024 * 1024,
        AllocationPerByte = 4096,
        Cost = 4,
    };

    private static FuzzTarget HostFacts() => new(
        "ctl-host-facts",
        new ByteMutator(isBigEndian: true),
        ["status=installed\nversion=1:0.2.0+20261230.5f0c~1-2\nlevel=18\narchitecture=amd64\nboot=a\nmark=0.2.0 a refill\nnode=ab\n"u8.ToArray()],
        bytes =>
        {
            var node = new NodeSummary("ab", "a", "a", "alive", "voter", VxlanDisabled: false, Networks: 0, "1:0.2.0+20261230.5f0c");
            var host = UpgradeHost.Of(node, new HostAnswer(Encoding.UTF8.GetString(bytes)));
            return (host.NeedsReboot("0.2.0"), DebianVersion.IsLower(host.Installed ?? "", than: host.Node.Version));
        })
    {
        IsRefusal = _ => false,
        AllocationPerByte = 64,
    };

    private static FuzzTarget Manifests() => new(
        "ctl-manifest",
        new ByteMutator(isBigEndian: true),
        [
            """
            kind: VM
            metadata:
              name: web-01
            spec:
              cpu: 2
              memoryBytes: "4G"
              storageSizeBytes: "40G"
              nics:
                - network: private
                  mac_address: "52:54:00:00:00:01"
              disks:
                - image: https://example.org/d.qcow2
                  sha256: "0123456789012345678901234567890123456789012345678901234567890123"
              userData: |
                #cloud-config
            """u8.ToArray(),
            """
            {kind: Network, metadata: {name: prod}, spec: {type: vxlan, gatewayIp: 10.88.0.1, publish: ["80:a:80"]}}
            ---
            {kind: VM, metadata: {name: a}, spec: {disks: [{image: debian-12}], imageFormat: raw, targetNode: x}}
            """u8.ToArray(),
            """
            - {kind: Network, metadata: {name: a}, spec: &base {type: vxlan, gatewayIp: 10.1.0.1/24, uplink: ~}}
            - {kind: Network, metadata: {name: b}, spec: {<<: *base, gatewayIp: 10.2.0.1/24}}
            """u8.ToArray(),
        ],
        bytes => ManifestFile.Parse("f", TextDecoder.Decode(bytes)))
    {
        IsRefusal = exception => exception is ProblemException or FormatException,
        // YamlDotNet keeps a mark and a node for every token.
        AllocationBase = 512 * 1024,
        AllocationPerByte = 2048,
        Cost = 4,
    };

    /// <summary>The YAML of <c>kctl get networks</c>, applied again, describes the same network.</summary>
    private static FuzzTarget Networks() => ApiTargets.Request("ctl-network-again", ApiTargets.NetworkSamples, bytes =>
    {
        CreateNetworkRequest asked = RequestJson.Parse(bytes, ApiJson.Default.CreateNetworkRequest) ?? throw new JsonException("null");
        (string name, NetworkSpec spec) = NetworkRequest.Check(asked);
        JsonNode printed = JsonSerializer.SerializeToNode(NetworkRequest.Of(name, spec, spec.TargetNode), ApiJson.Default.CreateNetworkRequest)!;
        (string againName, NetworkSpec again) = NetworkRequest.Check(((Manifest.Network)Again("Network", name, printed)).Request);
        return name == againName && again.DifferencesFrom(spec).IsEmpty ? spec : throw new FuzzFailureException($"{spec} became {again}", bytes);
    }) with
    {
        AllocationBase = 1024 * 1024,
        AllocationPerByte = 4096,
        Cost = 8,
    };

    /// <summary>The YAML of <c>kctl get vms</c>, applied again, describes the same VM.</summary>
    private static FuzzTarget Vms() => ApiTargets.Request(
        "ctl-vm-again",
        [
            """{"name":"web-01","cpu":2,"memoryBytes":"512Mi","storageSizeBytes":4194304,"nics":[{"network":"a","ip":"10.0.0.9/24","macAddress":"52-54-00-00-00-01"},{"network":"b"}],"disks":[{"image":"debian-12"}]}""",
            """{"name":"b","disks":[{"image":"https://example.org/d.qcow2","sha256":"0123456789012345678901234567890123456789012345678901234567890123","format":"qcow2"}],"userData":"#cloud-config\nhostname: 'no'\n# \u00e9\t\n","restart":"always","desiredState":"stopped"}""",
            """{"name":"e","disks":[{"image":"a"}],"description":" Web: \"shop\"\n","labels":{"env":"no","a_b/c":""},"passwordHash":"!"}""",
            """{"name":"gw","disks":[{"image":"a"}],"nics":[{"network":"a","vlans":"20-29; 10"},{"network":"b","vlans":"7"}]}""",
            """{"name":"d","os":"windows","boot":"iso","firmware":"bios","isos":[{"image":"/srv/w.iso"},{"image":"drivers"}]}""",
            """{"name":"c","cpu":null,"disks":[{"image":"/srv/d.raw"}],"sshKeys":["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u me@laptop"]}""",
        ],
        bytes =>
        {
            CreateVmRequest asked = RequestJson.Parse(bytes, ApiJson.Default.CreateVmRequest) ?? throw new JsonException("null");
            var request = VmRequest.Check(asked, caller: null);
            VmRecord vm = request.ToRecord(1, HypervisorKind.QemuKvm, default) with { DiskBytes = request.DiskBytes ?? 1 << 30 };
            JsonNode printed = JsonSerializer.SerializeToNode(VmRequest.Of(vm, "node-a"), ApiJson.Default.CreateVmRequest)!;
            CreateVmRequest again = ((Manifest.Vm)Again("VM", vm.Name, printed)).Request;
            var difference = VmComparison.Of(vm, again, VmRequest.Check(again, caller: null));
            return difference.Changed.IsEmpty && difference.Immutable.IsEmpty
                ? vm
                : throw new FuzzFailureException($"differs in {string.Join(", ", difference.Changed.Concat(difference.Immutable))}", bytes);
        }) with
    {
        AllocationBase = 1024 * 1024,
        AllocationPerByte = 8192,
        Cost = 8,

        // No image has the name of a placeholder, but only the image store knows this.
        IsRefusal = exception => exception is JsonException or RefusedException or FormatException or ProblemException,
    };

    private static FuzzTarget VlanLists() => new(
        "vlan-list",
        new ByteMutator(isBigEndian: true),
        ["10,20-29"u8.ToArray(), "1-4094"u8.ToArray(), "none"u8.ToArray()],
        bytes => VlanList.Read(Encoding.UTF8.GetString(bytes)) is (var list, null) ? list : null)
    {
        Write = list => Encoding.UTF8.GetBytes($"{list}"),
        AllocationPerByte = 256,
    };

    /// <summary>What dockerd sends to the socket of the plugin.</summary>
    private static FuzzTarget DockerRequests() => new(
        "docker-request",
        new ByteMutator(isBigEndian: true),
        [
            "POST /IpamDriver.RequestAddress HTTP/1.1\r\nHost: x\r\nContent-Length: 46\r\n\r\n{\"PoolID\":\"private\",\"Address\":\"\",\"Options\":{}}"u8.ToArray(),
            "POST /Plugin.Activate HTTP/1.1\r\nContent-Length: 0\r\n\r\n"u8.ToArray(),
        ],
        bytes =>
        {
            using var connection = new MemoryStream(bytes);
            return PluginInput.Read(new MemoryStream(DockerRequest.Read(connection).Body));
        })
    {
        IsRefusal = exception => exception is ProblemException or InvalidDataException or EndOfStreamException,

        // The largest input that is accepted, as the body and as the input of the parser.
        AllocationBase = 3 * 1024 * 1024,
        Cost = 8,
    };

    /// <summary>A qcow2 file of a backup, with clusters of 512 bytes: header, reference counts, L1 table, L2 table and data.</summary>
    private static FuzzTarget BackupDisks()
    {
        byte[] disk = new byte[6 * 512];
        (int At, long Value)[] fields =
        [
            (0, 0x514649fb_00000003), (8, 200), (16, (4L << 32) | 9), (24, 1024), (32, 1), (40, 1536), (48, 512), (56, 1L << 32),
            (512, 1024), (1536, 2048), (2048, 2560), (2056, (1L << 62) | 2560),
        ];
        Array.ForEach(fields, field => BinaryPrimitives.WriteInt64BigEndian(disk.AsSpan(field.At), field.Value));
        "base"u8.CopyTo(disk.AsSpan(200));
        return new("backup-disk", new ByteMutator(isBigEndian: true), [disk], bytes => DiskLayer.ReadWhole("f", new MemoryStream(bytes)))
        {
            IsRefusal = exception => exception is InvalidDataException,

            // Each entry of the L1 table can name the same L2 table.
            AllocationPerByte = 1024,
        };
    }

    /// <summary>Prints an object as <c>kctl get -o yaml</c> does, and reads the text as <c>kctl apply</c> does.</summary>
    private static Manifest Again(string kind, string name, JsonNode spec)
    {
        using var document = JsonDocument.Parse(new JsonArray(ManifestList.Manifest(kind, new JsonObject { ["name"] = name }, spec)).ToJsonString());
        string text = YamlText.Of(document.RootElement);
        try
        {
            return ManifestFile.Parse("f", text)[0];
        }
        catch (ProblemException failure) when (!failure.Message.Contains("is a placeholder", StringComparison.Ordinal))
        {
            throw new FuzzFailureException($"{failure.Message}\n{text}", Encoding.UTF8.GetBytes(text));
        }
    }
}
