using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Kcore.Contracts;
using Kcore.TestKit.Crashes;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Lan;

/// <summary>How one daemon is started.</summary>
public sealed record DaemonSettings
{
    /// <summary>Discovery by mDNS; without it only <see cref="Join"/> finds the cluster.</summary>
    public bool Mdns { get; init; } = true;

    /// <summary>If false, the node starts without a key and creates its own.</summary>
    public bool SharedKey { get; init; } = true;

    /// <summary>64 hexadecimal digits to start with instead of the LAN's key.</summary>
    public string? Key { get; init; }

    /// <summary>If true, the node creates its network 'default'.</summary>
    public bool DefaultNetwork { get; init; }

    /// <summary>The setting <c>lockTables</c>.</summary>
    public bool LocksTables { get; init; } = true;

    /// <summary>Name that the node is started with. Null means its name on the LAN.</summary>
    public string? Name { get; init; }

    /// <summary>Path of the daemon. Null means the build under test.</summary>
    public string? Program { get; init; }

    /// <summary>Files and directories that the daemon does not find, although the machine has them.</summary>
    public ImmutableArray<string> Absent { get; init; } = [];

    /// <summary>The memory that the daemon sees. Null means that of the machine, which other tests change all the time.</summary>
    public (int TotalKiB, int AvailableKiB)? Memory { get; init; }

    public ImmutableArray<string> Join { get; init; } = [];

    public ImmutableArray<string> Extra { get; init; } = [];

    public string LogLevel { get; init; } = "Information";

    /// <summary>Further variables of the daemon and of <see cref="LanNode.KctlOnHostAsync"/>.</summary>
    public ImmutableDictionary<string, string> Variables { get; init; } = [];
}

/// <summary>One host of the lab: a network namespace, a state directory and a daemon.</summary>
public sealed class LanNode : IAsyncDisposable
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(30);

    private readonly string _sharedKey;
    private readonly CrashRecord _crashes;
    private BackgroundProcess? _daemon;

    /// <summary>The exit codes that the test has asked for since the last start.</summary>
    private ImmutableArray<int> _plannedExits = [];

    internal LanNode(string name, string netns, string address, string directory, string sharedKey)
    {
        Name = name;
        Namespace = netns;
        Address = address;
        Directory = directory;
        _sharedKey = sharedKey;
        _crashes = new CrashRecord(name);
    }

    public string Name { get; }

    public string Namespace { get; }

    public string Address { get; }

    public string Directory { get; }

    public string DataDirectory => Path.Combine(Directory, "data");

    /// <summary>Images, and a directory below <c>vms</c> for each VM.</summary>
    public string VmDirectory => DataDirectory + "-vm";

    /// <summary>A directory for each VM that runs or has run since it was created.</summary>
    public string VmSocketDirectory => Directory + "-vm";

    public string Socket => Path.Combine(Directory, "kcored.sock");

    /// <summary>The node's own copy of the key: a daemon rewrites its file when keys are rotated.</summary>
    public string KeyPath => Path.Combine(Directory, "cluster.key");

    public string LogPath => Path.Combine(Directory, "kcored.log");

    public string WebLogPath => Path.Combine(Directory, "kcored.web", "log");

    public bool IsRunning => _daemon is { HasExited: false };

    public int Pid => _daemon?.Pid ?? throw new InvalidOperationException($"{Name} was never started");

    /// <summary>The settings of the last start of the daemon.</summary>
    public DaemonSettings Settings { get; private set; } = new();

    /// <summary>Restarts the daemon, and waits until it has nothing to do. Without the lock, a test can damage the tables, as on an older kernel.</summary>
    public async Task RestartAsync(bool locksTables)
    {
        await TerminateAsync();
        Start(Settings with { LocksTables = locksTables });
        await AnswersAsync();
        await Until.SeenAsync($"nothing is left to do on {Name}", async () => await KctlAsync("plan") is { ExitCode: not 0 } plan ? plan.ToString() : null);
    }

    /// <summary>Starts the daemon without waiting until it answers.</summary>
    /// <exception cref="DaemonCrashedException">The previous daemon has crashed.</exception>
    public void Start(DaemonSettings? settings = null)
    {
        if (IsRunning)
        {
            throw new InvalidOperationException($"{Name} runs already (pid {Pid})");
        }

        CrashRecord.ThrowIfAny(ReadCrashes());
        Settings = settings ?? Settings;
        System.IO.Directory.CreateDirectory(DataDirectory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        if (!File.Exists(KeyPath) && (Settings.SharedKey || Settings.Key is not null))
        {
            File.WriteAllText(KeyPath, Settings.Key ?? File.ReadAllText(_sharedKey));
            File.SetUnixFileMode(KeyPath, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        List<string> arguments =
        [
            Settings.Program ?? Binaries.Daemon,
            "--supervisor", "process",
            "--data-dir", DataDirectory,
            "--socket", Socket,
            "--node-name", Settings.Name ?? Name,
            "--cluster-key-file", KeyPath,
            "--discovery", Settings.Mdns ? "mdns" : "off",
            "--log-level", Settings.LogLevel,
        ];
        if (!Settings.DefaultNetwork)
        {
            arguments.Add("--no-default-network");
        }

        if (!Settings.Join.IsEmpty)
        {
            arguments.AddRange(["--join", string.Join(',', Settings.Join)]);
        }

        arguments.AddRange(Settings.Extra);
        arguments.InsertRange(0, MemoryWrapper());
        IEnumerable<string> command = arguments;
        if (!Settings.Absent.IsEmpty)
        {
            string scratch = System.IO.Directory.CreateDirectory(Path.Combine(Directory, "absent")).FullName;
            command = AbsentFiles.For(Settings.Absent, scratch, arguments);
        }

        ImmutableDictionary<string, string> variables =
            Settings.LocksTables ? Settings.Variables : Settings.Variables.SetItem("KCORE_DATAPLANE__LOCKTABLES", "false");
        if (!Settings.Extra.Contains("--config"))
        {
            // The daemon reads /etc/kcore of this machine, where an installed package may have changed the default.
            variables = variables.SetItem("KCORE_NODE__FIREWALL", "report");
        }

        _daemon = BackgroundProcess.Start("ip", ["netns", "exec", Namespace, .. command], LogPath, variables);
        _plannedExits = [];
    }

    public void Pause() => _daemon!.Signal(Signal.Stop);

    public void Resume() => _daemon?.Signal(Signal.Continue);

    /// <summary>Sends SIGKILL and waits until the process has ended.</summary>
    public Task KillAsync() => EndAsync(Signal.Kill);

    /// <summary>Sends SIGTERM, waits until the process has ended, and returns its exit code.</summary>
    public Task<int> TerminateAsync() => EndAsync(Signal.Terminate);

    /// <summary>Waits until the daemon ends by itself. Any other exit code is a crash.</summary>
    public Task EndsWithAsync(int code)
    {
        _plannedExits = [code];
        return _daemon!.WaitForExitAsync();
    }

    /// <summary>Waits until the daemon answers as a member of a cluster.</summary>
    public Task<TimeSpan> AnswersAsync(TimeSpan? within = null) => Until.SeenAsync(
        within ?? Until.Timeout,
        $"{Name} answers kctl status as a member",
        async () =>
        {
            if (!IsRunning)
            {
                throw new InvalidOperationException($"The daemon of {Name} has ended. The last lines of its log:\n{LogTail(40)}");
            }

            StatusReport status = await StatusAsync();
            return status.Phase == "member" ? null : $"phase {status.Phase}";
        });

    public Task<KctlResult> KctlAsync(params IReadOnlyList<string> arguments) => KctlAsync(arguments, limit: null);

    /// <param name="limit">The command is killed after this time, and the call throws. Null means 60 s.</param>
    public async Task<KctlResult> KctlAsync(IReadOnlyList<string> arguments, TimeSpan? limit) => new(await Command.RunAsync(
        Binaries.Ctl,
        arguments,
        new Dictionary<string, string>(StringComparer.Ordinal) { ["KCORE_SOCKET"] = Socket, ["NO_COLOR"] = "1" },
        limit: limit));

    /// <summary>Runs kctl in the namespace of the node, for commands that connect to other hosts themselves.</summary>
    public async Task<KctlResult> KctlOnHostAsync(params IReadOnlyList<string> arguments) => new(await Command.RunAsync(
        "ip",
        ["netns", "exec", Namespace, Binaries.Ctl, .. arguments],
        Settings.Variables.Add("KCORE_SOCKET", Socket).Add("NO_COLOR", "1"),
        limit: 3 * Until.Timeout));

    // Nearly every wait repeats these calls, so they use the API directly. A kctl process for each call would use more processor time than the daemons.
    public Task<StatusReport> StatusAsync() => AskAsync(api => api.StatusAsync());

    public Task<ClusterReport> ClusterAsync() => AskAsync(api => api.ClusterAsync());

    /// <summary>Gives this node a new token of a member. It repeats the command while the daemon starts or is being reset.</summary>
    public async Task JoinAsync(LanNode member)
    {
        string token = (await member.KctlAsync("cluster", "token")).OrThrow().Stdout.Trim();
        await Until.SeenAsync(TimeSpan.FromSeconds(60), $"{Name} has the token", async () =>
            await KctlAsync("cluster", "join", token) is { ExitCode: not 0 } refused ? refused.ToString() : null);
    }

    public async Task<ClusterKeys> KeysAsync() =>
        (await KctlAsync("cluster", "keys", "-o", "json")).OrThrow().Read(ApiJson.Default.ClusterKeys);

    /// <summary>The VMs of the whole cluster as this node knows them.</summary>
    public Task<ImmutableArray<VmSummary>> VmsAsync() => AskAsync(api => api.VmsAsync());

    public Task<VmDetail> VmAsync(string name) => AskAsync(api => api.VmAsync(name));

    public Task<ImmutableArray<NicInfo>> NicsAsync(string network) => AskAsync(api => api.NicsAsync(network));

    public Task<ImmutableArray<BackupSummary>> SchedulesAsync() => AskAsync(api => api.SchedulesAsync());

    /// <summary>The tasks of all nodes that answer, the oldest one first.</summary>
    public async Task<ImmutableArray<TaskInfo>> TasksAsync() => (await AskAsync(api => api.TasksAsync())).Tasks;

    public async Task<NetworkDetail> DescribeNetworkAsync(string network) =>
        (await KctlAsync("describe", "network", network, "-o", "json")).OrThrow().Read(ApiJson.Default.NetworkDetail);

    /// <summary>The events this node has recorded after the given sequence number.</summary>
    public Task<ImmutableArray<EventInfo>> EventsAsync(long after = 0) => AskAsync(api => api.EventsAsync(after));

    public async Task<long> LastEventAsync() => (await EventsAsync()).Select(e => e.Sequence).DefaultIfEmpty(0).Max();

    private async Task<T> AskAsync<T>(Func<NodeApi, Task<T>> ask)
    {
        using NodeApi api = new(Socket, AnswerTimeout);
        try
        {
            return await ask(api);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or TaskCanceledException)
        {
            throw new NodeSilentException($"{Name} does not answer: {e.Message}", e);
        }
    }

    /// <summary>Resident memory of the daemon, bytes.</summary>
    public Task<long> ResidentBytesAsync() => ResidentBytesAsync(Pid);

    /// <summary>Resident memory of a process, bytes.</summary>
    public static async Task<long> ResidentBytesAsync(int pid)
    {
        string line = (await File.ReadAllLinesAsync($"/proc/{pid}/status")).Single(l => l.StartsWith("VmRSS:", StringComparison.Ordinal));
        return long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^2], CultureInfo.InvariantCulture) * 1024;
    }

    /// <summary>Bytes that the node has sent to the LAN.</summary>
    public async Task<long> SentBytesAsync() =>
        long.Parse((await Netns.ExecAsync(Namespace, "cat", "/sys/class/net/eth0/statistics/tx_bytes")).OrThrow().Stdout, CultureInfo.InvariantCulture);

    /// <summary>Processor time the daemon has used since its start.</summary>
    public Task<TimeSpan> ProcessorTimeAsync() => ProcessorTimeAsync(Pid);

    /// <summary>Processor time a process has used since its start.</summary>
    public static async Task<TimeSpan> ProcessorTimeAsync(int pid)
    {
        string stat = await File.ReadAllTextAsync($"/proc/{pid}/stat");
        // Fields 14 and 15 (utime, stime; proc(5)), counted after the name, in ticks of 10 ms.
        string[] fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
        long ticks = long.Parse(fields[11], CultureInfo.InvariantCulture) + long.Parse(fields[12], CultureInfo.InvariantCulture);
        return TimeSpan.FromMilliseconds(ticks * 10);
    }

    /// <summary>Returns the process id of the encrypted mesh, or 0 if there is none.</summary>
    public async Task<int> TunnelPidAsync() => await PidsAsync("wireguard-go", _ => true) is [var pid, ..] ? pid : 0;

    /// <summary>Returns the process ids of the hypervisors of a VM.</summary>
    public Task<IReadOnlyList<int>> HypervisorsAsync(string vm) => PidsAsync("qemu-system-x86_64", a => a.Split(',')[0] == $"guest={vm}");

    /// <param name="isWanted">A condition that one argument of the program must meet.</param>
    private async Task<IReadOnlyList<int>> PidsAsync(string program, Func<string, bool> isWanted)
    {
        List<int> found = [];
        CommandResult pids = await Command.RunAsync("ip", ["netns", "pids", Namespace]);
        foreach (string pid in pids.Stdout.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            try
            {
                string[] arguments = Encoding.UTF8.GetString(await File.ReadAllBytesAsync($"/proc/{pid.Trim()}/cmdline")).Split('\0');
                if (Path.GetFileName(arguments[0]) == program && arguments.Any(isWanted))
                {
                    found.Add(int.Parse(pid, CultureInfo.InvariantCulture));
                }
            }
            catch (IOException)
            {
                // The process has just ended.
            }
        }

        return found;
    }

    public string LogTail(int lines) =>
        File.Exists(LogPath) ? string.Join('\n', File.ReadAllLines(LogPath).TakeLast(lines)) : "(no log)";

    public async ValueTask DisposeAsync()
    {
        if (_daemon is not null)
        {
            await KillAsync();
            await _daemon.DisposeAsync();
            _daemon = null;
        }
    }

    /// <summary>Updates the record from the exit code of the daemon, its log, and the log of its web process.</summary>
    internal CrashRecord ReadCrashes()
    {
        if (_daemon?.ExitCode is { } code && !_plannedExits.Contains(code))
        {
            _crashes.AddExit(Pid, code, LogTail(40));
        }

        foreach (string log in ((string[])[LogPath, WebLogPath]).Where(File.Exists))
        {
            _crashes.ReadLog(File.ReadAllLines(log));
        }

        return _crashes;
    }

    /// <summary>The mount stays in the mount namespace that <c>ip netns exec</c> creates.</summary>
    private string[] MemoryWrapper()
    {
        if (Settings.Memory is not (int total, int available))
        {
            return [];
        }

        string file = Path.Combine(Directory, "meminfo");
        File.WriteAllText(file, string.Create(CultureInfo.InvariantCulture, $"MemTotal: {total} kB\nMemAvailable: {available} kB\n"));
        return ["sh", "-c", "mount --bind \"$0\" /proc/meminfo && exec \"$@\"", file];
    }

    private async Task<int> EndAsync(Signal signal)
    {
        BackgroundProcess daemon = _daemon ?? throw new InvalidOperationException($"{Name} was never started");
        if (IsRunning)
        {
            _plannedExits = [0, 128 + (int)signal];
        }

        daemon.Signal(signal);
        // A paused process handles SIGTERM only after it continues.
        daemon.Signal(Signal.Continue);
        int code = await daemon.WaitForExitAsync();
        ReadCrashes();
        return code;
    }
}
