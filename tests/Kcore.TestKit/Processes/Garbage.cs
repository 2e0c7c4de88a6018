using System.Globalization;

namespace Kcore.TestKit.Processes;

public static class Garbage
{
    /// <summary>Makes a daemon or a web process collect its garbage, and waits until its log confirms that.</summary>
    /// <returns>The size of the managed objects that remain, in KiB.</returns>
    public static async Task<long> CollectAsync(string pid, string log)
    {
        int before = (await ReportsAsync()).Length;
        await Command.OutputAsync("kill", "-USR1", pid);
        await Until.SeenAsync($"process {pid} has collected its garbage", async () =>
            (await ReportsAsync()).Length > before ? null : $"{log} has no new event 1017");
        string[] words = (await ReportsAsync())[^1].Split(' ');
        return long.Parse(words[Array.IndexOf(words, "KiB") - 1], CultureInfo.InvariantCulture);

        async Task<string[]> ReportsAsync() =>
            [.. (await File.ReadAllLinesAsync(log)).Where(line => line.Contains(" [1017] ", StringComparison.Ordinal))];
    }
}
