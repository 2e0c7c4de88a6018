using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Daemon.Vms.Records;

/// <summary>
/// The settings of a VM, without its disks, NICs and other devices. The names of the properties are stored, so they must not change.
/// </summary>
internal sealed record VmSpec
{
    public static VmSpec Default { get; } = new() { Cpus = 2, MemoryBytes = 2 * ByteSize.GiB, SshKeys = [] };

    public string? Description { get; init; }

    /// <summary>As from <see cref="LabelText.Write"/>.</summary>
    public string? Labels { get; init; }

    public required int Cpus { get; init; }

    /// <summary>Null is the processor of the host, as for all VMs of older versions.</summary>
    public VmProcessor? Processor { get; init; }

    public required long MemoryBytes { get; init; }

    public required ImmutableArray<string> SshKeys { get; init; }

    /// <summary>How often a user has replaced <see cref="SshKeys"/>. With 0, cloud-init installs them only once.</summary>
    public int SshKeysRevision { get; init; }

    /// <summary>The password of the guest's default user, in the format of crypt(5). Null if Kcore never set one.</summary>
    public string? PasswordHash { get; init; }

    public string? UserData { get; init; }

    /// <summary>The controller of the boot disk. Null if it follows from the operating system, and for an imported VM.</summary>
    public string? Controller { get; init; }

    public VmRestart Restart { get; init; }

    public StartOrder? After { get; init; }

    /// <summary>As <see cref="CreateVmRequest.Apart"/>, in lower case.</summary>
    public string? Apart { get; init; }

    /// <summary>As from <see cref="GroupList.Write"/>. The attachments of all NICs follow this value.</summary>
    public string? InheritedGroups { get; init; }

    /// <summary>Null for the default.</summary>
    public int? ShutdownSeconds { get; init; }

    /// <summary>How long the guest may take to shut down, unless a command sets another limit.</summary>
    public TimeSpan ShutdownTimeout() => TimeSpan.FromSeconds(ShutdownSeconds ?? StopVmRequest.UsualSeconds);

    public VmSpec WithKeys(ImmutableArray<string> keys) => this with { SshKeys = keys, SshKeysRevision = SshKeysRevision + 1 };

    /// <summary>The generated comparison would compare arrays by reference.</summary>
    public bool Equals(VmSpec? other) => other is not null && VmJson.WriteSpec(this).AsSpan().SequenceEqual(VmJson.WriteSpec(other));

    public override int GetHashCode() => Cpus;
}
