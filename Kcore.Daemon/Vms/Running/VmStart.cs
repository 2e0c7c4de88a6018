using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Everything that is needed to start a VM. The daemon writes it to a file after every change. The VM's systemd unit can therefore start the hypervisor without
/// the daemon, and the user of the hypervisor needs no access to the daemon's data.
/// </summary>
/// <param name="Devices">TAP devices, in the order of the NICs.</param>
/// <param name="Files">Files that must exist.</param>
internal sealed record VmStart(
    string Name, HypervisorKind Hypervisor, long MemoryBytes, ImmutableArray<string> Devices, ImmutableArray<string> Files, string Sockets, string Program, ImmutableArray<string> Arguments)
{
    /// <summary>Why only the daemon may start the VM at the moment. Null if nothing prevents a start.</summary>
    public string? Held { get; init; }

    /// <summary>The sizes of the disks by their paths. Null in the files of older versions.</summary>
    public SortedDictionary<string, long>? DiskBytes { get; init; }

    /// <summary>Holds the space for the first such file of a VM on this node.</summary>
    public static void Reserve(string path) => SparedFile.ReserveNew(
        path, 32 << 10, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);

    public byte[] Write() => JsonSerializer.SerializeToUtf8Bytes(this, VmStartContext.Default.VmStart);

    /// <exception cref="VmStartException">The file is missing or damaged.</exception>
    public static VmStart Read(string path)
    {
        try
        {
            return JsonSerializer.Deserialize(Host.Files.ReadAllBytes(path), VmStartContext.Default.VmStart) ?? throw new JsonException("it is empty");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw new VmStartException($"{path} cannot be read: {e.Message}; systemctl restart kcored writes it again");
        }
    }

    /// <summary>Why the VM cannot start on this host at the moment; null if nothing is missing.</summary>
    public string? Obstacle(HomeNamespace home) =>
        Obstacle(device => Host.Current.HasDevice(home, device), Host.Files.Exists, Host.Current.AvailableMemory)
        ?? DiskBytes?.Select(disk => ShortDisk.Of(disk.Key, disk.Value)?.Fault).FirstOrDefault(fault => fault is not null);

    /// <param name="availableMemory">Number of bytes that the host can provide without swapping (<see cref="HostMemory"/>).</param>
    public string? Obstacle(Func<string, bool> deviceExists, Func<string, bool> fileExists, long availableMemory) =>
        Held ?? (Devices.FirstOrDefault(d => !deviceExists(d)) is { } device ? $"its network device {device} is missing (kctl get nics)"
        : Files.FirstOrDefault(f => !fileExists(f)) is { } file ? $"{file} is missing"
        : MemoryBytes > availableMemory ? $"it needs {ByteSize.Text(MemoryBytes)} of memory and the host has {ByteSize.Text(availableMemory)} available (kctl set vm {Name} --memory)"
        : null);
}

/// <summary>A VM cannot be started. The message is shown to users.</summary>
internal sealed class VmStartException(string message) : Exception(message);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(VmStart))]
internal sealed partial class VmStartContext : JsonSerializerContext;
