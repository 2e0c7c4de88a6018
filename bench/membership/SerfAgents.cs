using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Membership;

/// <summary>
/// Real Serf agents with their defaults (profile lan). Their logs show what they know without the three seconds for
/// which Serf collects events for its handlers.
/// </summary>
/// <param name="isInstalled">Whether the agents encrypt and store their members, as kcored does.</param>
internal sealed partial class SerfAgents(NodeLan lan, bool isInstalled = false) : IAgents
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(180);
    private readonly string _key = Convert.ToBase64String(RandomNumberGenerator.GetBytes(32));
    private readonly Dictionary<int, Process> _processes = [];
    private readonly Dictionary<int, Task> _readers = [];
    private readonly Dictionary<int, TaskCompletionSource> _up = [];

    public string Name => "serf";

    public Sightings Sightings { get; } = new();

    public int Count => lan.Nodes.Count;

    public string SubjectOf(int agent) => lan.Nodes[agent].Name;

    public string SpeakerOf(int agent) => lan.Nodes[agent].Name;

    public void Start(int agent)
    {
        LanNode node = lan.Nodes[agent];
        List<string> arguments = ["netns", "exec", node.Namespace, "serf", "agent", $"-node={node.Name}", $"-bind={node.Address}", "-log-level=info"];
        if (agent > 0)
        {
            arguments.Add($"-retry-join={lan.Nodes[0].Address}");
        }

        if (isInstalled)
        {
            // Serf would wait 30 s if the first agent is not up yet.
            string snapshot = Path.Combine(Directory.CreateDirectory(node.Directory).FullName, "serf.snapshot");
            arguments.AddRange([$"-encrypt={_key}", $"-snapshot={snapshot}", "-retry-interval=1s"]);
        }

        Process process = Command.Start("ip", arguments);
        Sightings.Forget(SpeakerOf(agent));
        _processes[agent] = process;
        _up[agent] = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _readers[agent] = Task.WhenAll(ReadAsync(agent, process.StandardOutput), ReadAsync(agent, process.StandardError));
    }

    public Task IsUpAsync(int agent) => _up[agent].Task.WaitAsync(Timeout);

    public Task CatchUpAsync(IEnumerable<int> agents) => Task.CompletedTask;

    public async Task KillAsync(int agent)
    {
        Process process = _processes[agent];
        if (!process.HasExited)
        {
            process.Kill();
        }

        await process.WaitForExitAsync();
        await _readers[agent];
    }

    public void Leave(int agent)
    {
        // The command returns when the agent has left, but the time is measured from its start.
        _readers[agent] = Task.WhenAll(_readers[agent], Netns.ExecAsync(lan.Nodes[agent].Namespace, "serf", "leave"));
    }

    public int PidOf(int agent) => _processes[agent].Id;

    public async Task<UpdateTimes> UpdateAsync(int number)
    {
        string update = $"update-{number}";
        long asked = Stopwatch.GetTimestamp();
        (await Netns.ExecAsync(lan.Nodes[0].Namespace, "serf", "event", "-coalesce=false", update)).OrThrow();
        int[] others = [.. Enumerable.Range(1, Count - 1)];
        await Sightings.WaitAsync(() => others.All(o => Sightings.UpdateAt(SpeakerOf(o), update) is not null), Timeout);
        long[] heard = [.. others.Select(o => Sightings.UpdateAt(SpeakerOf(o), update)).OfType<long>()];
        return new UpdateTimes(asked, Sightings.UpdateAt(SpeakerOf(0), update) ?? asked, heard, others.Length - heard.Length);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (int agent in _processes.Keys)
        {
            await KillAsync(agent);
            _processes[agent].Dispose();
        }
    }

    private async Task ReadAsync(int agent, StreamReader output)
    {
        string speaker = SpeakerOf(agent);
        while (await output.ReadLineAsync() is { } line)
        {
            if (line.Contains("Serf agent running!", StringComparison.Ordinal))
            {
                _up[agent].TrySetResult();
            }
            else if (MemberEvent().Match(line) is { Success: true } change)
            {
                Sightings.Say(speaker, change.Groups["name"].Value, change.Groups["what"].Value switch
                {
                    "Join" => Standing.Alive,
                    "Failed" => Standing.Dead,
                    _ => Standing.Left,
                });
            }
            else if (SuspectEvent().Match(line) is { Success: true } suspect)
            {
                Sightings.Say(speaker, suspect.Groups["name"].Value + "?", Standing.Suspect);
            }
            else if (UserEvent().Match(line) is { Success: true } update)
            {
                Sightings.SayUpdate(speaker, update.Groups["name"].Value);
            }
        }
    }

    [GeneratedRegex(@"serf: EventMember(?<what>Join|Failed|Leave): (?<name>\S+)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex MemberEvent();

    [GeneratedRegex(@"memberlist: Suspect (?<name>\S+) has failed", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex SuspectEvent();

    [GeneratedRegex(@"agent: Received event: user-event: (?<name>\S+)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex UserEvent();
}
