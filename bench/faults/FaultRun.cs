using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Faults;

/// <summary>Injects the faults one after the other, each into a healthy cluster.</summary>
internal static class FaultRun
{
    /// <summary>Number of faults whose cause both commands must name.</summary>
    private const int NamedMin = 29;

    /// <summary>
    /// Time within which both commands must name the cause. An administrator who notices a problem does not search for
    /// longer.
    /// </summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan _healsWithin = TimeSpan.FromSeconds(60);

    /// <summary>A recording contains the answers of this time, because some findings follow the first ones.</summary>
    private static readonly TimeSpan _recorded = TimeSpan.FromSeconds(12);

    /// <param name="only">Words separated by commas. The name of a fault must contain one of them.</param>
    /// <param name="report">Receives the table.</param>
    /// <param name="recording">Receives all answers. Null if they are not needed.</param>
    public static async Task RunAsync(string only, Report report, Recording? recording)
    {
        Fault[] faults = [.. FaultList.All.Where(f => Report.IsWanted(f.Name, only))];
        int named = 0;
        FaultLab lab = await FaultLab.CreateAsync();
        try
        {
            report.Add("| Fault | Guests lose | `kctl status` | `kctl doctor` |");
            report.Add("| --- | --- | --- | --- |");
            foreach (Fault fault in faults)
            {
                bool? isNamed = await TryAsync(lab, fault, report, recording);
                named += isNamed == true ? 1 : 0;
                if (isNamed is null || !await HealAsync(lab, fault))
                {
                    await lab.DisposeAsync();
                    lab = await FaultLab.CreateAsync();
                }
            }
        }
        finally
        {
            await lab.DisposeAsync();
        }

        report.Add("");
        report.Add($"Named by both: {named} of {faults.Length}.");
        Goal.AtLeast("faults that both commands name", named, Math.Min(NamedMin, faults.Length));
    }

    /// <returns>Null if the fault could not be injected.</returns>
    private static async Task<bool?> TryAsync(FaultLab lab, Fault fault, Report report, Recording? recording)
    {
        LanNode asked = fault.AsksNeighbour ? lab.Neighbour : lab.Affected;
        Answers before = await FaultLab.AskAsync(asked);
        try
        {
            await fault.Inject(lab);
        }
        catch (Exception e) when (e is CommandFailedException or NotInTimeException or InvalidOperationException)
        {
            report.Add($"| {fault.Name} | could not be injected | | |");
            Report.Say($"    {e.Message}");
            return null;
        }

        long since = Stopwatch.GetTimestamp();
        Task<string> losing = LoseAsync(lab);
        TimeSpan? status = null, doctor = null;
        SortedSet<string> said = new(StringComparer.Ordinal);
        do
        {
            await Task.Delay(TimeSpan.FromSeconds(1));
            try
            {
                Answers now = await FaultLab.AskAsync(asked);
                recording?.Add(fault.Name, now);
                TimeSpan passed = Stopwatch.GetElapsedTime(since);
                status ??= fault.IsNamedIn(now.Degraded.Except(before.Degraded)) ? passed : null;
                doctor ??= fault.IsNamedIn(now.Findings.Except(before.Findings)) ? passed : null;
                said.UnionWith(now.Degraded.Concat(now.Findings).Except(before.Degraded).Except(before.Findings));
            }
            catch (Exception e) when (e is TimeoutException or System.Text.Json.JsonException)
            {
                said.Add(e.Message);
            }
        }
        while (Stopwatch.GetElapsedTime(since) < (status is null || doctor is null ? _timeout : recording is null ? TimeSpan.Zero : _recorded));

        string lost = await losing;
        report.Add($"| {fault.Name} | {(lost.Length == 0 ? "nothing" : lost)} | {Text(status)} | {Text(doctor)} |");
        if (status is null || doctor is null)
        {
            foreach (string line in said)
            {
                Report.Say($"    said: {line}");
            }
        }

        return status is not null && doctor is not null;
    }

    /// <summary>Waits some seconds before it tests traffic, because entries that lead nowhere are withdrawn by then.</summary>
    private static async Task<string> LoseAsync(FaultLab lab)
    {
        await Task.Delay(TimeSpan.FromSeconds(5));
        return await lab.LostAsync();
    }

    private static string Text(TimeSpan? after) => after is { } time ? string.Create(CultureInfo.InvariantCulture, $"after {Math.Ceiling(time.TotalSeconds):0} s") : "**no**";

    /// <returns>False if the cluster did not recover by itself. The next fault needs another one.</returns>
    private static async Task<bool> HealAsync(FaultLab lab, Fault fault)
    {
        try
        {
            await fault.Heal(lab);
            await lab.WellAsync(_healsWithin);
            return true;
        }
        catch (Exception e) when (e is NotInTimeException or CommandFailedException)
        {
            Report.Say($"    not well {_healsWithin.TotalSeconds:0} s after '{fault.Name}' was healed: {e.Message}");
            return false;
        }
    }
}
