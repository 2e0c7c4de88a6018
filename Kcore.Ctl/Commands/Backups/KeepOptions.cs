using System.CommandLine;
using Kcore.Client;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The options that say how many backups of a VM are kept. Without any of them, all are.</summary>
internal sealed class KeepOptions
{
    private readonly Option<int?> _daily = new("--keep-daily")
    {
        Description = "keep the last backup of this many days, and prune the others",
        HelpName = "DAYS",
    };
    private readonly Option<int?> _weekly = new("--keep-weekly") { Description = "also keep the last one of this many weeks", HelpName = "WEEKS" };
    private readonly Option<int?> _monthly = new("--keep-monthly") { Description = "also keep the last one of this many months", HelpName = "MONTHS" };
    private readonly Option<int?> _last = new("--keep-last") { Description = "also keep this many of the latest backups", HelpName = "COUNT" };

    public KeepOptions(Command command)
    {
        foreach (Option<int?> option in All)
        {
            command.Add(option);
        }
    }

    private Option<int?>[] All => [_daily, _weekly, _monthly, _last];

    /// <param name="present">Has the numbers that the user has left out.</param>
    /// <returns>Null if all backups are kept.</returns>
    /// <exception cref="ProblemException">A number is negative.</exception>
    public Retention? Read(ParseResult parsed, Retention? present = null)
    {
        if (All.FirstOrDefault(o => parsed.GetValue(o) < 0) is { } wrong)
        {
            throw ProblemException.Invalid($"{wrong.Name} must not be negative: {parsed.GetValue(wrong)}");
        }

        var keep = new Retention(
            parsed.GetValue(_daily) ?? present?.Daily ?? 0,
            parsed.GetValue(_weekly) ?? present?.Weekly ?? 0,
            parsed.GetValue(_monthly) ?? present?.Monthly ?? 0,
            parsed.GetValue(_last) ?? present?.Last ?? 0);
        return keep == new Retention(0, 0, 0) ? null : keep;
    }
}
