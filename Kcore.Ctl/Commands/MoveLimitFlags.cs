using System.CommandLine;
using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands;

/// <summary>The flags that limit the moves of VMs.</summary>
internal sealed partial class MoveLimitFlags
{
    public Option<string?> Bandwidth { get; } = new("--bandwidth")
    {
        Description = "limit for the transfer of a VM, such as 100M (MiB/s) or 1Gbit (default: none)",
        HelpName = "RATE",
    };

    public Option<string?> Timeout { get; } = new("--timeout")
    {
        Description = "undo the move of a VM after this time, such as 30m (default: when the guest is too busy to move)",
        HelpName = "DURATION",
    };

    /// <summary>Returns a request that has only the limits.</summary>
    public MoveVmRequest Read(ParseResult parsed) => new()
    {
        BytesPerSecond = parsed.GetValue(Bandwidth) is { } rate ? BytesPerSecond(rate) : null,
        TimeoutSeconds = parsed.GetValue(Timeout) is { } text ? (int)Math.Ceiling(Durations.Parse(text, TimeSpan.FromDays(7)).TotalSeconds) : null,
    };

    /// <summary>Rates in bits have decimal prefixes, as those of network cards. All others are sizes.</summary>
    private static long BytesPerSecond(string text)
    {
        string amount = text.Trim();
        amount = amount.EndsWith("/s", StringComparison.OrdinalIgnoreCase) ? amount[..^2] : amount;
        return Bits().Match(amount) is { Success: true } bits
            ? (long)(decimal.Parse(bits.Groups["number"].Value, CultureInfo.InvariantCulture)
                * (bits.Groups["prefix"].Value is "G" or "g" ? 125_000_000 : 125_000))
            : ByteSize.Read(amount, ByteSize.MiB).Bytes
                ?? throw CommandFailure.Instead($"--bandwidth is not a rate: '{text}'", text, "100M", "100M, 100MiB/s, 500Mbit and 2.5Gbit/s are rates");
    }

    [GeneratedRegex(@"^(?<number>[0-9]{1,6}(\.[0-9]{1,3})?) ?(?<prefix>[MGmg])([Bb]it|bps)\z", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Bits();
}
