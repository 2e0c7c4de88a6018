using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Serialization;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The processor of a host, as far as a guest with KVM depends on it.</summary>
/// <param name="Model">Vendor, family and model, which are <c>implementer</c> and <c>part</c> on ARM.</param>
/// <param name="Flags">Words of /proc/cpuinfo. They allow a first comparison, before the other host has started a hypervisor.</param>
/// <param name="Microcode">Revision of the microcode. Zero if the kernel does not report it.</param>
internal sealed record HostProcessor(string Model, ImmutableArray<string> Flags, ulong Microcode)
{
    /// <summary>
    /// The words of /proc/cpuinfo on amd64 that name instructions and registers which KVM passes to guests. Many other words are made up by the kernel and
    /// change with its version, such as <c>invpcid_single</c>. Or they concern only the host, such as <c>hwp</c>. The source is
    /// arch/x86/include/asm/cpufeatures.h of Linux.
    /// </summary>
    private static readonly string[] _guestWords =
    [
        "3dnowprefetch", "abm", "adx", "aes", "bmi1", "bmi2", "cldemote", "clflushopt", "clwb", "clzero", "cx16", "erms", "f16c", "fma", "fma4", "fsgsbase",
        "fsrm", "gfni", "hle", "invpcid", "lahf_lm", "movbe", "movdir64b", "movdiri", "nx", "pcid", "pclmulqdq", "pdpe1gb", "pku", "pni", "popcnt", "rdpid",
        "rdrand", "rdseed", "rdtscp", "rtm", "serialize", "sha_ni", "smap", "smep", "ssse3", "tbm", "tsxldtrk", "vaes", "vpclmulqdq", "waitpkg", "wbnoinvd",
        "xgetbv1", "xop",
    ];

    /// <summary>The beginnings of further such words.</summary>
    private static readonly string[] _guestFamilies = ["amx_", "avx", "sse", "xsave"];

    /// <summary>What a running hypervisor gives to its guest, with the names of QEMU. Null if none was asked, and on arm64.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<string>? GuestFeatures { get; init; }

    /// <summary>Parses the first processor of /proc/cpuinfo.</summary>
    public static HostProcessor Parse(string text)
    {
        Dictionary<string, string> fields = new(StringComparer.Ordinal);
        foreach (string line in text.Split('\n').TakeWhile(l => l.Length > 0))
        {
            string[] parts = line.Split(':', 2, StringSplitOptions.TrimEntries);
            fields[parts[0]] = parts[^1];
        }

        string Field(params string[] names) => names.Select(n => fields.GetValueOrDefault(n)).OfType<string>().FirstOrDefault() ?? "";
        string microcode = Field("microcode").Replace("0x", "", StringComparison.Ordinal);
        return new HostProcessor(
            $"{Field("vendor_id", "CPU implementer")} {Field("cpu family", "CPU architecture")} {Field("model", "CPU part")}",
            [.. Field("flags", "Features").Split(' ', StringSplitOptions.RemoveEmptyEntries).Order(StringComparer.Ordinal)],
            ulong.TryParse(microcode, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong revision) ? revision : 0);
    }

    public static HostProcessor Read() => Parse(Host.Files.ReadAllText("/proc/cpuinfo"));

    public string Vendor() => Model.Split(' ')[0];

    /// <summary>Removes the words that do not concern a guest.</summary>
    public HostProcessor ForGuest() => IsArm() ? this : this with
    {
        Flags = [.. Flags.Where(f => _guestWords.Contains(f, StringComparer.Ordinal) || _guestFamilies.Any(g => f.StartsWith(g, StringComparison.Ordinal)))],
    };

    /// <summary>
    /// Returns why a running guest of this host cannot continue on another one; null if it can. QEMU does not compare the processors, and the guest would crash when it
    /// uses an instruction that is missing.
    /// </summary>
    public string? Obstacle(HostProcessor other)
    {
        string[] missing = (GuestFeatures, other.GuestFeatures) is ({ } needed, { } offered)
            ? [.. needed.Except(offered, StringComparer.Ordinal)]
            : [.. ForGuest().Flags.Except(other.Flags, StringComparer.Ordinal)];
        return Model != other.Model ? $"its CPU is another model ({other.Model} instead of {Model})"
            : missing.Length > 0 ? $"its CPU lacks {CpuFeatures.Mention(missing)}"
            : other.Microcode < Microcode ? $"its microcode is older (0x{other.Microcode:x} instead of 0x{Microcode:x})"
            : null;
    }

    /// <summary>The implementer of an ARM processor is a number. Its words all name instructions.</summary>
    private bool IsArm() => Model.StartsWith("0x", StringComparison.Ordinal);
}
