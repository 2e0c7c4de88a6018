using System.CommandLine;

namespace Kcore.Ctl.Commands;

/// <summary>The options of <c>kctl create vm</c> and <c>kctl set vm</c> that say when a VM starts, and with which processor.</summary>
internal sealed class StartOptions
{
    public Option<string?> CpuType { get; } = new("--cpu-type")
    {
        Description = "common: the features that all nodes share, as for new VMs; host: all features of this node; or a model such as Haswell-v4",
        HelpName = "TYPE",
    };

    public Option<string?> After { get; } = new("--after")
    {
        Description = "delay each start until this VM answers a ping; '' ends this",
        HelpName = "VM",
    };

    public Option<string?> AfterTimeout { get; } = new("--after-timeout")
    {
        Description = "limit for --after, such as 90s or 10m (default 5m). Then the VM starts anyway",
        HelpName = "DURATION",
    };

    public int? AfterSeconds(ParseResult parsed) =>
        parsed.GetValue(AfterTimeout) is { } text ? (int)Math.Ceiling(Durations.Parse(text, TimeSpan.FromHours(1)).TotalSeconds) : null;
}
