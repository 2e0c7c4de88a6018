using System.Collections.Immutable;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>
/// The machine types of the installed QEMU. A type with a version, such as <c>pc-q35-7.2</c>, gives a guest the same hardware in all later versions of QEMU, until
/// QEMU removes the type after some years.
/// </summary>
/// <param name="Newest">The type that QEMU chooses for <see cref="Family"/>.</param>
/// <param name="Known">All types that this QEMU can provide.</param>
internal sealed record QemuMachines(string Newest, ImmutableArray<string> Known)
{
    public const string Q35 = "q35";
    public const string I440fx = "i440fx";

    private const string Alias = "(alias of ";

    /// <summary>Older types lack DMA for the firmware's configuration, which the device for the generation id needs.</summary>
    private static readonly Version _withDma = new(2, 6);

    /// <summary>The types of the same family, with their versions.</summary>
    public ImmutableArray<string> Similar => [.. Known.Where(k => k.StartsWith(Newest[..(Newest.LastIndexOf('-') + 1)], StringComparison.Ordinal))];

    /// <summary>The name without a version. It means another type in each version of QEMU.</summary>
    public static string Family(bool isArm) => isArm ? "virt" : Q35;

    /// <summary>Parses the output of <c>-machine help</c>, which has one type in each line. Returns null if the family is missing.</summary>
    public static QemuMachines? Parse(string help, string family)
    {
        string[] lines = help.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        string? description = Array.Find(lines, l => NameIn(l) == family);
        int alias = description?.IndexOf(Alias, StringComparison.Ordinal) ?? -1;
        return alias < 0 ? null : new QemuMachines(description![(alias + Alias.Length)..].Split(')')[0], [.. lines.Select(NameIn)]);
    }

    /// <param name="machine">Null for the newest type.</param>
    public static bool HasGenerationId(string? machine) => VersionOf(machine) is not { } version || version >= _withDma;

    /// <summary>Returns the newest of the <see cref="Similar"/> types that is not newer than the given one, or else the oldest.</summary>
    /// <param name="machine">Null, and an unknown name without a version, result in <see cref="Newest"/>.</param>
    public string Nearest(string? machine)
    {
        string[] types = [.. Similar.Where(t => VersionOf(t) >= _withDma).OrderBy(VersionOf)];
        return machine is not null && Similar.Contains(machine) ? machine
            : VersionOf(machine) is { } wanted ? types.LastOrDefault(t => VersionOf(t) <= wanted) ?? types.FirstOrDefault(Newest)
            : Newest;
    }

    /// <summary>Proxmox appends its own revision, as in <c>pc-q35-8.1+pve0</c>.</summary>
    private static Version? VersionOf(string? machine) => Version.TryParse(machine?.Split('-')[^1].Split('+')[0], out Version? version) ? version : null;

    private static string NameIn(string line) => line.Split(' ')[0];
}
