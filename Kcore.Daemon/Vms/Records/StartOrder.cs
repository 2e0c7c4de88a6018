namespace Kcore.Daemon.Vms.Records;

/// <summary>Delays the start of a VM until another one answers. The names of the properties are stored, so they must not change.</summary>
/// <param name="Vm">The name of the other VM, which may be on any node.</param>
/// <param name="Seconds">The longest delay.</param>
internal sealed record StartOrder(string Vm, int Seconds)
{
    public const int UsualSeconds = 300;
    public const int MaxSeconds = 3600;
}
