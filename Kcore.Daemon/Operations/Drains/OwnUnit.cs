using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Transfers.Programs;
using Microsoft.Extensions.Hosting.Systemd;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>
/// What a daemon may ask of systemd only if it is the service of its host. The daemons of the demo and of tests run on a machine that is
/// not theirs, and that may have a kcored.service of its own.
/// </summary>
internal sealed class OwnUnit(string node, UnitCommands commands)
{
    private const string Unit = "kcored.service";

    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public Task CheckRebootAsync(CancellationToken token) => CheckAsync("cannot reboot its host", token);

    /// <summary>Returns when systemd has accepted the reboot.</summary>
    /// <param name="refills">Whether the next boot ends the maintenance mode, and brings the VMs back.</param>
    /// <exception cref="RefusedException">The host does not reboot.</exception>
    /// <exception cref="LateAnswerException">The host may reboot.</exception>
    public async Task RebootAsync(bool refills, CancellationToken token)
    {
        await CheckRebootAsync(token);
        string? failure = (refills ? await PlanRefillAsync(token) : null)
            ?? (await commands.AnswerAsync("systemctl", ["reboot"], token, TimeSpan.FromMinutes(2))).Failure;
        if (failure is not null)
        {
            if (refills && File.Exists(RebootMark.Path))
            {
                File.Delete(RebootMark.Path);
            }

            throw Errors.Precondition($"node {node} was not rebooted: {failure}");
        }
    }

    /// <summary>Returns false if systemd has not started this daemon, or does not answer in time.</summary>
    public async Task<bool> IsHostRebootingAsync(TimeSpan limit)
    {
        if (!SystemdHelpers.IsSystemdService())
        {
            return false;
        }

        string[] arguments = ["list-jobs", "--no-legend", "reboot.target", "kexec.target", "soft-reboot.target"];
        (string jobs, _) = await commands.AskAsync("systemctl", arguments, CancellationToken.None, limit);
        return jobs.Contains(".target", StringComparison.Ordinal);
    }

    public async Task<NodeJournal> ReadJournalAsync(bool onlyWarnings, CancellationToken token)
    {
        await CheckAsync("has no journal", token);
        (string text, string? failure) = await commands.AskAsync(
            "journalctl",
            [$"--unit={Unit}", "--lines=500", $"--priority={(onlyWarnings ? "warning" : "debug")}", "--output=short-iso", "--no-hostname"],
            token);
        return failure is null
            ? new NodeJournal([.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries)])
            : throw Errors.Unavailable($"the journal of node {node} cannot be read: {failure}");
    }

    private async Task<string?> PlanRefillAsync(CancellationToken token)
    {
        try
        {
            var mark = new RebootMark(ProgramVersion.Current, Host.Current.BootId, NeedsRefill: true);
            await File.WriteAllTextAsync(RebootMark.Path, mark.Text, token);
        }
        catch (IOException e)
        {
            return e.Message;
        }

        return await commands.RunAsync("systemctl", ["enable", "--no-reload", "kcore-refill.service"], token);
    }

    private async Task CheckAsync(string lack, CancellationToken token)
    {
        (string process, string? failure) = await commands.AskAsync("systemctl", ["show", "--value", "--property=MainPID", Unit], token);
        if (process.Trim() != Environment.ProcessId.ToString(CultureInfo.InvariantCulture))
        {
            throw Errors.Precondition(
                $"node {node} {lack}, because systemd does not report its daemon as {Unit}", details: failure is null ? [] : [failure]);
        }
    }
}
