using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>Writes the value of QEMU's option <c>-cpu</c>, and checks that of a running guest against a host. Pure.</summary>
internal static class ProcessorOption
{
    private const string On = "=on";

    /// <summary>Returns the model with its features, escaped for QEMU. Null means the CPU of the host.</summary>
    public static string? For(VmProcessor? processor, ProcessorModels? host) => processor is null or { Model: VmProcessor.OfHost }
        ? null
        : string.Join(',', CpuFeatures.Split(processor.Features).Select(feature => feature + On)
            .Prepend(host?.Find(processor.Model) ?? processor.Model).Select(QemuCommand.Escape));

    /// <summary>
    /// Returns why a guest with KVM cannot continue on this host; null if it can. QEMU only warns of a missing feature, and the guest would crash when it
    /// uses the feature.
    /// </summary>
    public static string? Obstacle(LiveGuest guest, ProcessorModels? host, HostProcessor processor)
    {
        string[] words = (guest.Arguments.SkipWhile(a => a != "-cpu").ElementAtOrDefault(1) ?? VmProcessor.OfHost).Split(',');
        IEnumerable<string> features =
            from word in words
            where word.EndsWith(On, StringComparison.Ordinal) && !word.StartsWith("hv-", StringComparison.Ordinal)
            select word[..^On.Length];
        return words[0] == VmProcessor.OfHost ? guest.Processor!.Obstacle(processor)
            : guest.Processor!.Vendor() != processor.Vendor() ? $"its CPU is from another vendor ({processor.Vendor()})"
            : host?.Find(words[0]) is null ? $"it cannot run the CPU type {words[0]}"
            : host.Missing(features) is { Length: > 0 } missing ? $"its CPU lacks {CpuFeatures.Mention(missing)}"
            : null;
    }
}
