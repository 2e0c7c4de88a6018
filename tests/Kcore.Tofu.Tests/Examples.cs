using System.Text;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Tests;

/// <summary>A VM as a user configures it, and as the daemon then describes it.</summary>
internal static class Examples
{
    public static Value Config { get; } = Parse(VmSchema.Vm, """
        {'name': 'web', 'memory_bytes': '4096M', 'protect': true, 'disks': [{'image': 'debian-12'}, {'name': 'data', 'size_bytes': '1G'}],
         'nics': [{'network': 'private', 'publish': ['8080:80']}]}
        """);

    public static VmDetail Detail { get; } = new()
    {
        Summary = new VmSummary("vm-1", "web", 2, 4 * ByteSize.GiB, 10 * ByteSize.GiB, "Running", null, "node-a", "10.0.0.2") { InstanceId = "i-1" },
        InstanceId = "i-1",
        DesiredState = "running",
        Restart = "on-failure",
        Hypervisor = "qemu",
        Restarts = 0,
        CreatedAt = DateTimeOffset.UnixEpoch,
        Nics = [new VmNicInfo("private", "52:54:00:00:00:01", "10.0.0.2/24", "tap0", "static", "Ready", null)],
        Disks = [new VmDiskInfo("/disk0.raw", 10 * ByteSize.GiB, 0, "debian-12", "aa", "")],
        Warnings = [],
        Spec = new CreateVmRequest
        {
            Name = "web",
            Labels = LabelText.Parse("tofu=123"),
            Cpu = 2,
            MemoryBytes = 4 * ByteSize.GiB,
            StorageSizeBytes = 10 * ByteSize.GiB,
            Nics = [new VmNicRequest { Network = "private" }],
            Disks = [new VmDiskRequest { Image = "debian-12" }, new VmDiskRequest { Name = "data", SizeBytes = ByteSize.GiB }],
            DesiredState = "running",
            Restart = "on-failure",
            Hypervisor = "qemu",
            TargetNode = "node-a",
            Protect = true,
        },
    };

    public static NetworkSpecs Networks { get; } =
        new([new CreateNetworkRequest { Name = "private", Type = "vxlan", Publish = ["8080:web:80/tcp", "5432:db:5432/tcp"] }]);

    /// <summary>The resource after its creation.</summary>
    public static Snapshot Created { get; } = Snapshot.None.Applied(VmSchema.Vm, Plan.Of(VmSchema.Vm, Value.Null, Config).State, Observe(Detail));

    /// <param name="json">With single quotes.</param>
    public static Value Parse(Block schema, string json) => JsonValues.ReadState(schema, Encoding.UTF8.GetBytes(json.Replace('\'', '"')));

    /// <summary>Replaces the attributes that the JSON has. A question mark stands for an unknown value.</summary>
    public static Value Changed(this Value vm, string json)
    {
        Value changes = WithUnknowns(Parse(VmSchema.Vm, json));
        return JsonNode.Parse(json.Replace('\'', '"'))!.AsObject().Aggregate(vm, (all, member) => all.With(member.Key, changes[member.Key]));
    }

    public static Value Observe(VmDetail vm) => new ObservedVm(vm).ToState(Networks);

    /// <summary>Plans a change of the configuration of the created VM.</summary>
    public static Plan PlanFor(string changes) => Plan.Of(VmSchema.Vm, Created.State, Config.Changed(changes));

    public static string[] Differences(Value one, Value other) =>
        [.. VmSchema.Vm.Fields.Select(field => field.Name).Where(name => !one[name].Equals(other[name]))];

    private static Value WithUnknowns(Value value) => value switch
    {
        Value.Text { Content: "?" } => Value.Unknown,
        Value.List => Value.ListOf(value.Items.Select(WithUnknowns)),
        Value.Map map => Value.MapOf(map.Entries.Select(entry => (entry.Key, WithUnknowns(entry.Value)))),
        _ => value,
    };
}
