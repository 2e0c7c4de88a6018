using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;

namespace Kcore.Daemon.Vms.Records;

/// <summary>
/// A running guest that moves to another node. Its new hypervisor must have exactly the same hardware. It therefore gets the arguments of the present one, not those of
/// the next start, which a user or a new version of Kcore may have changed meanwhile. Pure.
/// </summary>
/// <param name="Qemu">The version of the running QEMU.</param>
/// <param name="Machine">The machine type of the guest with its version.</param>
/// <param name="Arguments">The command line of the hypervisor without the program.</param>
/// <param name="Directory">The directory of the VM's files on the present node, which occurs in the arguments. As is <paramref name="Sockets"/>.</param>
/// <param name="Processor">Null if QEMU emulates the processor.</param>
internal sealed partial record LiveGuest(string Qemu, string Machine, ImmutableArray<string> Arguments, string Directory, string Sockets, HostProcessor? Processor, DateTimeOffset? BootedAt)
{
    /// <summary>The memory of the guest in bytes, which may differ from that of the next start.</summary>
    public long MemoryBytes => GuestSize.Of(Arguments)?.MemoryBytes ?? 0;

    /// <summary>The MAC addresses of the guest's NICs, in the order in which <see cref="Migration.LiveGuests.StartOn"/> expects their devices.</summary>
    [JsonIgnore]
    public ImmutableArray<string> Macs =>
    [
        .. from pair in Arguments.Zip(Arguments.Skip(1))
           where pair.First == "-device" && pair.Second.Contains(",netdev=", StringComparison.Ordinal)
           select Mac().Match(pair.Second).Groups["mac"].Value,
    ];

    /// <summary>Whether the guest runs with KVM. A record of an older version can name a processor also for an emulated guest.</summary>
    [JsonIgnore]
    public bool HasKvm => Processor is not null && KindOf(Arguments) == HypervisorKind.QemuKvm;

    /// <summary>Returns the kind of a running QEMU. The record of the VM names KVM also after an emulated guest has moved to a host with KVM.</summary>
    public static HypervisorKind KindOf(IReadOnlyList<string> arguments) =>
        arguments.Zip(arguments.Skip(1)).Contains(("-accel", "kvm")) ? HypervisorKind.QemuKvm : HypervisorKind.QemuTcg;

    [GeneratedRegex(",mac=(?<mac>[0-9a-f:]+)", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex Mac();
}
