using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>The hardware that Kcore has chosen for a VM. No request names it, but a restored guest must find it unchanged.</summary>
/// <param name="Machine">The machine type of QEMU, such as <c>pc-q35-7.2</c>. Null for other hypervisors.</param>
public sealed record VmLayout(ImmutableArray<DevicePort> Ports, string? Machine = null);

/// <summary>The place of a device in its guest.</summary>
/// <param name="Device"><c>disk/NAME</c> for a data disk, or <c>nic/0</c> for the first NIC.</param>
/// <param name="Port">The number of its PCI port. Null for a NIC without one.</param>
public sealed record DevicePort(string Device, int? Port = null);
