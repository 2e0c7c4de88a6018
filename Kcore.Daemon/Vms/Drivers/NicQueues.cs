using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>The queues of virtio NICs. With several, the processors of a guest send and receive at the same time. Pure.</summary>
internal static class NicQueues
{
    /// <summary>
    /// Gives each receive queue 1,024 entries instead of 256, for bursts. Both ends of a live migration need the same length. As a global
    /// option, it also covers NICs that are added later, and every version of Kcore passes it on with the command line.
    /// </summary>
    public const string LongReceiveQueues = "virtio-net-device.rx_queue_size=1024";

    /// <summary>Each queue pair costs a thread of vhost on the host and two interrupts in the guest.</summary>
    private const int Max = 8;

    private const string Option = "queues=";

    /// <summary>Returns the number of queue pairs for the NICs that a VM gets now.</summary>
    public static int For(VmRecord vm) =>
        vm is { Identity: not null, Hardware: null, Hypervisor: not HypervisorKind.CloudHypervisor } && GuestHardware.HasVirtio(vm.Os)
        && vm.Nics.All(nic => nic.Model is null)
            ? Math.Clamp(vm.Spec.Cpus, 1, Max)
            : 1;

    /// <summary>Returns the number of interrupts: two for each pair, one for the control queue, and one for changes of the configuration.</summary>
    public static int Vectors(int queues) => (2 * queues) + 2;

    /// <summary>Returns the number of queue pairs of each NIC in a command line of QEMU.</summary>
    public static IEnumerable<int> In(ImmutableArray<string> arguments) =>
        from pair in arguments.Zip(arguments.Skip(1))
        where pair.First == "-netdev"
        let option = pair.Second.Split(',').LastOrDefault(o => o.StartsWith(Option, StringComparison.Ordinal))
        select int.TryParse(option?[Option.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out int queues) ? queues : 1;
}
