using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>What the user has decided about an import.</summary>
public sealed record ImportChoices
{
    /// <summary>In place of a network, a file or a device, this word leaves the device or its state out.</summary>
    public const string None = "none";

    /// <summary>The key in <see cref="Networks"/> for all NICs that no other key names.</summary>
    public const string Others = "";

    public const string NewMac = "new";

    public string? Name { get; init; }

    /// <summary>The new networks by the old ones, or by the keys of NICs.</summary>
    public ImmutableDictionary<string, string> Networks { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>Paths by <see cref="ForeignFile.Key"/>.</summary>
    public ImmutableDictionary<string, string> Files { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The addresses of the NICs, in their order.</summary>
    public ImmutableArray<string> Addresses { get; init; } = [];

    /// <summary>The MACs of the NICs, in their order. An empty text keeps a MAC, and <see cref="NewMac"/> lets the node choose one.</summary>
    public ImmutableArray<string> Macs { get; init; } = [];

    /// <summary>The devices of the new node by <see cref="ForeignDevice.Key"/>.</summary>
    public ImmutableDictionary<string, string> Devices { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The <see cref="ForeignFile.Key"/> of the boot disk. Null follows the description.</summary>
    public string? BootDisk { get; init; }

    /// <inheritdoc cref="Contracts.CreateVmRequest.StorageName"/>
    public string? StorageName { get; init; }

    /// <inheritdoc cref="Contracts.CreateVmRequest.CpuType"/>
    public string? CpuType { get; init; }

    /// <summary>The networks of the cluster on which a NIC can have VLANs.</summary>
    internal ImmutableHashSet<string> TrunkNetworks { get; init; } = [];

    /// <summary>Reads the values of an option of the form OLD=NEW.</summary>
    /// <exception cref="ProblemException">A value is empty, or a key is given twice.</exception>
    public static ImmutableDictionary<string, string> Pairs(string option, string[]? values) => (values ?? []).Aggregate(
        ImmutableDictionary.Create<string, string>(StringComparer.OrdinalIgnoreCase),
        (pairs, text) =>
        {
            string[] parts = text.Split('=', 2, StringSplitOptions.TrimEntries);
            string key = parts.Length == 2 ? parts[0] : Others;
            return parts[^1].Length > 0 && !pairs.ContainsKey(key)
                ? pairs.Add(key, parts[^1])
                : throw ProblemException.Invalid(
                    $"{option} needs OLD=NEW, once for each OLD: '{text}'", Remedy.Run("kctl help import vm"));
        });

    /// <summary>Removes the files and NICs that the user does not want, chooses the boot disk, and turns whole disks into devices.</summary>
    /// <param name="isInBackup">Whether the source has the content of a disk. Null if the source is no backup.</param>
    /// <exception cref="ProblemException">A choice names something that the VM does not have.</exception>
    internal void ApplyTo(ForeignVm vm, Func<ForeignFile, bool>? isInBackup = null)
    {
        CheckKnown("--file", Files.Keys, [.. vm.Files.Select(f => f.Key)]);
        CheckKnown("--network", Networks.Remove(Others).Keys, [.. vm.Nics.Select(n => n.Nic.Network!), .. vm.Nics.Select(n => n.Key)]);
        foreach (ForeignFile file in vm.Files.Where(f => Files.GetValueOrDefault(f.Key) == None).ToArray())
        {
            vm.LeaveOut(file, "--file leaves it out");
        }

        vm.Lost.AddRange(vm.Nics.Where(n => NetworkOf(n) == None).Select(n => $"{n.Key}: --network leaves it out"));
        vm.Nics.RemoveAll(n => NetworkOf(n) == None);
        if (BootDisk is not null)
        {
            CheckKnown("--boot-disk", [BootDisk], [.. vm.Disks.Select(d => d.File.Key)]);
            vm.BootFrom(vm.Disks.First(d => d.File.Key.Equals(BootDisk, StringComparison.OrdinalIgnoreCase)));
        }

        // The boot disk is always copied, because every VM has one of its own.
        foreach (ForeignDisk disk in vm.Disks.Skip(1).ToArray())
        {
            bool isCopied = Files.ContainsKey(disk.File.Key) || (isInBackup?.Invoke(disk.File) == true && !Devices.ContainsKey(disk.File.Key));
            if (!isCopied && ForeignDevice.Disk(disk.File) is { } device)
            {
                vm.Disks.Remove(disk);
                vm.Devices.Add(device);
            }
        }

        CheckKnown("--device", Devices.Keys, [.. vm.Devices.Select(d => d.Key)]);
    }

    internal string NetworkOf(ForeignNic nic) =>
        Networks.GetValueOrDefault(nic.Key) ?? Networks.GetValueOrDefault(nic.Nic.Network!) ?? Networks.GetValueOrDefault(Others) ?? nic.Nic.Network!;

    private static void CheckKnown(string option, IEnumerable<string> given, string[] known)
    {
        if (given.Except(known, StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } unknown)
        {
            throw ProblemException.Invalid(
                $"{option} names '{unknown}', which the VM does not have", Remedy.Run("kctl help import vm"),
                $"it has {string.Join(", ", known.DefaultIfEmpty("none"))}");
        }
    }
}
