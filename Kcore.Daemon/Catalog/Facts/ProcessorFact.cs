namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The processors that a node can give to guests. Only nodes with KVM on x86_64 publish it.</summary>
/// <param name="Vendor">As the instruction CPUID names it, such as <c>GenuineIntel</c>.</param>
/// <param name="Models">Names of QEMU, separated by spaces. The best one comes first.</param>
/// <param name="Features">Names of QEMU, separated by spaces. Null in stored facts of 0.1.0.</param>
internal sealed record ProcessorFact(string Vendor, string Models, string? Features = null)
{
    public const int ModelsBytes = 3072;

    public const int FeaturesBytes = 3072;
}
