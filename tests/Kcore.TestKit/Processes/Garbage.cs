namespace Kcore.TestKit.Processes;

public static class Garbage
{
    /// <summary>Makes a daemon or a web process collect its garbage, and waits until its log confirms that.</summary>
    public static async Task CollectAsync(string pid, string log)
    {
        int before = await CountAsync();
        await Command.OutputAsync("kill", "-USR1", pid);
        await Until.SeenAsync($"process {pid} has collected its garbage", async () =>
            await CountAsync() > before ? null : $"{log} has no new event 1017");

        async Task<int> CountAsync() => (await File.ReadAllLinesAsync(log)).Count(l => l.Contains(" [1017] ", StringComparison.Ordinal));
    }
}
