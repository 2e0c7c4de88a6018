using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>The option <c>--limit</c> of backups and restores.</summary>
internal sealed class RateOption : Option<string?>
{
    public RateOption()
        : base("--limit") =>
        (Description, HelpName) = ("highest rate, such as 100M (MiB/s) or 1Gbit; the setting vms.copyLimit of the node also applies", "RATE");

    /// <returns>Bytes per second. Null if the option is missing.</returns>
    /// <exception cref="ProblemException">The value is no rate, or is too low.</exception>
    public long? Read(ParseResult parsed) => parsed.GetValue(this) is not { } text ? null
        : TransferRate.Read(text) is >= ByteSize.MiB and var rate ? rate
        : throw ProblemException.Instead($"--limit is not a rate of at least 1 MiB/s: '{text}'", text, "100M", TransferRate.Examples);
}
