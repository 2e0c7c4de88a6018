using Kcore.Fuzz.Mutators;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;

namespace Kcore.Fuzz.Targets;

/// <summary>What the provider reads from tofu, and from a state file.</summary>
internal static class TofuTargets
{
    public static readonly Func<FuzzTarget>[] All = [Packed, State];

    private static Value Config => JsonValues.ReadState(VmSchema.Vm, """
        {"name": "web", "cpu": 2, "memory_bytes": "4G", "protect": true, "labels": {"env": "prod"}, "ssh_keys": ["ssh-ed25519 AAAA"],
         "disks": [{"image": "debian-12"}, {"name": "data", "size_bytes": "1G"}], "nics": [{"network": "private", "publish": ["8080:80"]}]}
        """u8.ToArray());

    private static FuzzTarget Packed() => new(
        "tofu-value",
        new MessagePackMutator(),
        [PackedValues.Write(Config), PackedValues.Write(Plan.Of(VmSchema.Vm, Value.Null, Config).State)],
        bytes => PackedValues.Read(VmSchema.Vm, bytes))
    {
        IsRefusal = e => e is FormatException,
        Write = value => PackedValues.Write((Value)value),
        AllocationPerByte = 256,
        Cost = 4,
    };

    private static FuzzTarget State() => new(
        "tofu-state", new JsonMutator(), [JsonValues.WriteState(VmSchema.Vm, Config)], bytes => JsonValues.ReadState(VmSchema.Vm, bytes))
    {
        IsRefusal = e => e is FormatException,
        Write = value => JsonValues.WriteState(VmSchema.Vm, (Value)value),

        // The two bytes of an empty object stand for all attributes of a NIC.
        AllocationPerByte = 1024,
        Cost = 4,
    };
}
