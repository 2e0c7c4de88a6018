using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Membership;

/// <summary>
/// Real kcored daemons, observed through the event stream of their sockets. All but the first run with --disable-vxlan,
/// so that an update costs them gossip but no changes of bridges. Only gossip is compared with Serf.
/// </summary>
/// <param name="isInstalled">
/// Whether all daemons have the settings of a new installation instead. Their events are then fetched only on request, because a client that follows them
/// costs a flush for each one.
/// </param>
internal sealed class KcoreAgents(NodeLan lan, bool mdns, bool isInstalled = false) : IAgents
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(180);

    /// <summary>Time after a change in which no node is queried. A node that does not know the change by then counts as late.</summary>
    private static readonly TimeSpan Quiet = TimeSpan.FromMilliseconds(500);
    private readonly Dictionary<int, HttpClient> _clients = [];
    private readonly ConcurrentDictionary<int, string> _ids = [];
    private readonly ConcurrentDictionary<int, long> _sequence = [];
    private readonly ConcurrentDictionary<int, (CancellationTokenSource Stop, Task Reading)> _readers = [];
    private readonly ConcurrentDictionary<int, DateTimeOffset> _started = [];
    private Task _leaving = Task.CompletedTask;
    private int _network;
    private int? _speaker;

    public string Name => "kcored";

    public Sightings Sightings { get; } = new();

    public int Count => lan.Nodes.Count;

    /// <summary>When the nodes have reported a new leader.</summary>
    public ConcurrentBag<DateTimeOffset> Elections { get; } = [];

    public string SubjectOf(int agent) => _ids[agent];

    public string SpeakerOf(int agent) => lan.Nodes[agent].Name;

    public void Start(int agent)
    {
        _started[agent] = TimeProvider.System.GetUtcNow();
        lan.Nodes[agent].Start(isInstalled ? new DaemonSettings { DefaultNetwork = true } : new DaemonSettings
        {
            Mdns = mdns,
            Join = agent == 0 ? [] : [lan.Nodes[0].Address],
            LogLevel = "Debug",
            Extra = agent == 0 ? [] : ["--disable-vxlan"],
        });
        Sightings.Forget(SpeakerOf(agent));
        _readers[agent] = (new CancellationTokenSource(), Task.CompletedTask);
    }

    public async Task CatchUpAsync(IEnumerable<int> agents)
    {
        foreach (int agent in agents.Where(_ => isInstalled))
        {
            await (_ids.ContainsKey(agent) ? Task.CompletedTask : IsUpAsync(agent));
            string events = await Client(agent).GetStringAsync(new Uri($"{Routes.Events}?since={_sequence.GetValueOrDefault(agent)}", UriKind.Relative));
            foreach (string line in events.Split('\n', StringSplitOptions.RemoveEmptyEntries))
            {
                Hear(agent, JsonSerializer.Deserialize(line, ApiJson.Default.EventInfo)!);
            }
        }
    }

    public async Task IsUpAsync(int agent)
    {
        long begun = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(begun) < Timeout)
        {
            try
            {
                StatusReport? status = await Client(agent).GetFromJsonAsync(Routes.Status, ApiJson.Default.StatusReport);
                if (status is { Phase: "member" })
                {
                    _ids[agent] = status.NodeId;

                    // Events carry their times, so nothing needs to poll a daemon that is still starting.
                    if (!isInstalled && _readers[agent] is (var stop, { IsCompleted: true }))
                    {
                        _readers[agent] = (stop, FollowAsync(agent, stop.Token));
                    }

                    return;
                }
            }
            catch (HttpRequestException)
            {
                // The daemon does not listen yet.
            }

            if (!lan.Nodes[agent].IsRunning)
            {
                throw new InvalidOperationException($"The daemon of {lan.Nodes[agent].Name} has ended. Its log ends with:\n{lan.Nodes[agent].LogTail(20)}");
            }

            // Events tell when it saw the others. Frequent questions would only take processor time from the daemons.
            await Task.Delay(500);
        }

        throw new TimeoutException($"{lan.Nodes[agent].Name} is not a member after {Timeout.TotalSeconds} s. Its log ends with:\n{lan.Nodes[agent].LogTail(20)}");
    }

    public async Task KillAsync(int agent)
    {
        await lan.Nodes[agent].KillAsync();
        await StopReadingAsync(agent);
    }

    public void Leave(int agent) => _leaving = LeaveAsync(agent);

    public int PidOf(int agent) => lan.Nodes[agent].Pid;

    /// <summary>
    /// Drains a node without a vote, or ends its drain. This changes one fact that all nodes receive but need not act
    /// on, like an event of Serf.
    /// </summary>
    public async Task<UpdateTimes> UpdateAsync(int number)
    {
        _speaker ??= (await WithoutVoteAsync())[^1];
        return await ChangeAsync(_speaker.Value, async token =>
        {
            using HttpResponseMessage answer = await Client(_speaker.Value).PostAsJsonAsync(
                Routes.Drain, new DrainRequest { Undo = number % 2 == 1 }, ApiJson.Default.DrainRequest, token);
            answer.EnsureSuccessStatusCode();
        }, listen: false);
    }

    /// <summary>
    /// Creates a network. The first node creates its devices and the log creates its pool, while the other nodes
    /// receive the network.
    /// </summary>
    public async Task<UpdateTimes> NetworkAsync()
    {
        string name = $"u{_network++}";
        UpdateTimes times = await ChangeAsync(0, async token =>
        {
            using HttpResponseMessage answer = await Client(0).PostAsJsonAsync(
                Routes.Networks, new CreateNetworkRequest { Name = name, Type = "vxlan", GatewayIp = "10.201.0.1" }, ApiJson.Default.CreateNetworkRequest, token);
            answer.EnsureSuccessStatusCode();
        }, listen: true);

        // Wait until its pool exists, then delete the network, because the next one uses the same subnet.
        await SameDigestAsync(Timeout);
        using HttpResponseMessage deleted = await Client(0).DeleteAsync(new Uri($"{Routes.Networks}/{name}", UriKind.Relative));
        deleted.EnsureSuccessStatusCode();
        return times;
    }

    /// <summary>Returns the digests that the daemon logged, with their times. All daemons share one clock.</summary>
    /// <param name="from">Start position in the log file.</param>
    public static IEnumerable<(DateTime At, string Digest)> Learnt(LanNode node, long from)
    {
        const string Since = "Since ", Words = " the catalog's digest is ";
        using FileStream log = new(node.LogPath, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        log.Position = from;
        using var lines = new StreamReader(log);
        while (lines.ReadLine() is { } line)
        {
            if (line.LastIndexOf(Words, StringComparison.Ordinal) is > 0 and var place)
            {
                int time = line.IndexOf(Since, StringComparison.Ordinal) + Since.Length;
                yield return (DateTimeOffset.Parse(line.AsSpan(time, place - time), CultureInfo.InvariantCulture).UtcDateTime, line[(place + Words.Length)..]);
            }
        }
    }

    /// <summary>Returns the nodes without a vote, in order. If all nodes vote, returns the last one.</summary>
    public async Task<int[]> WithoutVoteAsync()
    {
        ClusterReport report = (await Client(0).GetFromJsonAsync(Routes.Cluster, ApiJson.Default.ClusterReport))!;
        int[] without = [.. Enumerable.Range(0, Count).Where(i => report.Voters.All(v => v.Name != lan.Nodes[i].Name))];
        return without.Length > 0 ? without : [Count - 1];
    }

    /// <summary>Waits until all running agents hold one catalog and keep it for half a second.</summary>
    public async Task<string> SameDigestAsync(TimeSpan within)
    {
        long begun = Stopwatch.GetTimestamp();
        string? last = null;
        long since = begun;
        while (Stopwatch.GetElapsedTime(begun) < within)
        {
            string[] digests = await DigestsAsync();
            string? one = digests.Distinct(StringComparer.Ordinal).Count() == 1 ? digests[0] : null;
            if (one is null || one != last)
            {
                (last, since) = (one, Stopwatch.GetTimestamp());
            }
            else if (Stopwatch.GetElapsedTime(since) > TimeSpan.FromSeconds(0.5))
            {
                return one;
            }

            await Task.Delay(50);
        }

        throw new TimeoutException($"no common digest: {string.Join(' ', await DigestsAsync())}");
    }

    /// <summary>Returns the digest of every running agent.</summary>
    public async Task<string[]> DigestsAsync() =>
        await Task.WhenAll(Enumerable.Range(0, Count).Where(i => lan.Nodes[i].IsRunning).Select(i => Client(i).GetStringAsync(new Uri(Routes.Digest, UriKind.Relative))));

    public Task<StatusReport?> StatusAsync(int agent) => Client(agent).GetFromJsonAsync(Routes.Status, ApiJson.Default.StatusReport);

    public HttpClient Client(int agent)
    {
        if (!_clients.TryGetValue(agent, out HttpClient? client))
        {
            string path = lan.Nodes[agent].Socket;
            var handler = new SocketsHttpHandler
            {
                ConnectCallback = async (_, token) =>
                {
                    var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                    try
                    {
                        await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), token);
                        return new NetworkStream(socket, ownsSocket: true);
                    }
                    catch
                    {
                        socket.Dispose();
                        throw;
                    }
                },
            };
            _clients[agent] = client = new HttpClient(handler) { BaseAddress = new Uri("http://kcore"), Timeout = Timeout };
        }

        return client;
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await _leaving;
        }
        finally
        {
            // Also stop the readers if the leave was refused, because they would query stopped daemons during the next measurement.
            foreach (int agent in _readers.Keys.ToArray())
            {
                if (lan.Nodes[agent].IsRunning)
                {
                    await lan.Nodes[agent].KillAsync();
                }

                await StopReadingAsync(agent);
            }

            foreach (HttpClient client in _clients.Values)
            {
                client.Dispose();
            }
        }
    }

    private async Task LeaveAsync(int agent)
    {
        using HttpResponseMessage answer = await Client(agent).PostAsJsonAsync(Routes.Leave, new LeaveRequest(), ApiJson.Default.LeaveRequest);
        if (!answer.IsSuccessStatusCode)
        {
            throw new HttpRequestException($"leave was answered with {(int)answer.StatusCode}: {await answer.Content.ReadAsStringAsync()}");
        }
    }

    private async Task StopReadingAsync(int agent)
    {
        (CancellationTokenSource stop, Task reading) = _readers[agent];
        await stop.CancelAsync();
        await reading;
    }

    /// <param name="listen">
    /// Whether every daemon answers as soon as it knows the change. On one machine with few processors, these answers cost more than the
    /// change. Measurements that need only the logs of the daemons therefore do without, as with Serf.
    /// </param>
    private async Task<UpdateTimes> ChangeAsync(int origin, Func<CancellationToken, Task> change, bool listen)
    {
        string digest = await SameDigestAsync(Timeout);
        long[] read = [.. lan.Nodes.Select(n => new FileInfo(n.LogPath).Length)];
        using CancellationTokenSource limit = new(Timeout);
        Task<long>[] waiting = [.. Enumerable.Range(0, listen ? Count : 0).Select(i => DigestLeavesAsync(i, digest, limit.Token))];

        // The queries must wait at the daemons before the change.
        await Task.Delay(200, limit.Token);
        long asked = Stopwatch.GetTimestamp();
        await change(limit.Token);
        if (!listen)
        {
            await Task.Delay(Quiet, limit.Token);
        }

        await ((Task)Task.WhenAll(waiting)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        long[] heard = [.. waiting.Where((w, i) => i != origin && w.IsCompletedSuccessfully).Select(w => w.Result)];
        string after = await SameDigestAsync(Timeout);
        DateTime[] learnt = [.. lan.Nodes.Select((n, i) => LearntAt(n, read[i], after)).OfType<DateTime>()];
        return new UpdateTimes(asked, listen ? await waiting[origin] : asked, heard, Count - (listen ? heard.Length + 1 : learnt.Length))
        {
            Spread = learnt.Length == Count ? learnt.Max() - learnt[origin] : null,
        };
    }

    /// <summary>Returns when the daemon logged that its catalog has this digest. All daemons share one clock.</summary>
    private static DateTime? LearntAt(LanNode node, long from, string digest) =>
        Learnt(node, from).Where(l => l.Digest == digest).Select(l => (DateTime?)l.At).FirstOrDefault();

    private async Task<long> DigestLeavesAsync(int agent, string digest, CancellationToken token)
    {
        await Client(agent).GetStringAsync(new Uri($"{Routes.Digest}?not={digest}", UriKind.Relative), token);
        return Stopwatch.GetTimestamp();
    }

    private async Task FollowAsync(int agent, CancellationToken token)
    {
        while (!token.IsCancellationRequested)
        {
            try
            {
                string path = $"{Routes.Events}?follow=true&since={_sequence.GetValueOrDefault(agent)}";
                await using Stream stream = await Client(agent).GetStreamAsync(new Uri(path, UriKind.Relative), token);
                using var lines = new StreamReader(stream);
                while (await lines.ReadLineAsync(token) is { } line)
                {
                    Hear(agent, JsonSerializer.Deserialize(line, ApiJson.Default.EventInfo)!);
                }
            }
            catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
            {
                // The daemon is not up yet, or was killed. Retry until the reader is stopped.
            }

            await Task.Delay(20, CancellationToken.None);
        }
    }

    private void Hear(int agent, EventInfo item)
    {
        _sequence[agent] = item.Sequence;
        if (item.Time < _started[agent])
        {
            return;
        }

        if (item.Type == "LeaderChanged")
        {
            Elections.Add(item.Time);
        }

        Standing standing = item.Type switch
        {
            "MemberJoined" or "MemberAlive" => Standing.Alive,
            "MemberSuspected" => Standing.Suspect,
            "MemberDead" => Standing.Dead,
            "MemberLeft" => Standing.Left,
            _ => Standing.Unknown,
        };
        if (standing == Standing.Suspect)
        {
            Sightings.Say(SpeakerOf(agent), item.Node + "?", standing);
        }
        else if (standing != Standing.Unknown && item.Node is { } subject)
        {
            Sightings.Say(SpeakerOf(agent), subject, standing, TimeProvider.System.GetUtcNow() - item.Time);
        }
    }
}
