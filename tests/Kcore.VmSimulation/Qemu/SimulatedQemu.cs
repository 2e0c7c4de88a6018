using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Qemu;

/// <summary>A QEMU that reads the real command line and speaks QMP and NBD on its sockets.</summary>
internal sealed class SimulatedQemu
{
    public const string MachineType = "pc-q35-7.2";

    private static readonly JsonSerializerOptions Qmp =
        new() { PropertyNamingPolicy = JsonNamingPolicy.KebabCaseLower, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private readonly List<Stream> _monitors = [];
    private readonly HashSet<string> _devices = [];
    private readonly SimulatedMigration _migration;
    private bool _hasThreshold;

    private SimulatedQemu(SimulatedProcess process, string vm)
    {
        (Process, Vm) = (process, vm);
        Blocks = new BlockLayer(process, _devices.Contains, name => Notify(name));
        (_migration, Guest) = (new SimulatedMigration(this), new SimulatedGuest(this));
    }

    public SimulatedProcess Process { get; }

    public string Vm { get; }

    public BlockLayer Blocks { get; }

    public SimulatedGuest Guest { get; }

    /// <summary>A RunState of qapi/run-state.json.</summary>
    public string State
    {
        get;
        set
        {
            bool ran = field == "running";
            Process.Machine.Note($"qemu {Vm} is {field = value}");
            if (ran != (value == "running"))
            {
                Notify(ran ? "STOP" : "RESUME");
            }
        }
    } = "";

    /// <summary>The last command that has arrived. QEMU executes it also if its sender has ended since.</summary>
    public string? LastCommand { get; private set; }

    /// <summary>How many commands its monitors have received.</summary>
    public int Commands { get; private set; }

    public bool Runs => State == "running" && Process.IsWorking;

    /// <summary>The number in the UEFI variables. Zero if there are none.</summary>
    public long Variables
    {
        get => VariablesOf(Process.Machine, Vm);
        set
        {
            using HostFile file = Process.Files.TryOpen(Process.Machine.FilesOf(Vm).FirmwareVariables, OpenMode.Write)!;
            file.WriteAt(BitConverter.GetBytes(value), 0);
            file.Sync();
            if (_hasThreshold)
            {
                _hasThreshold = false;
                Notify("BLOCK_WRITE_THRESHOLD", new { NodeName = "variables" });
            }
        }
    }

    /// <inheritdoc cref="Variables"/>
    public static long VariablesOf(Machine machine, string vm) =>
        machine.Find(machine.FilesOf(vm).FirmwareVariables)?.Content.Pages.Values.FirstOrDefault() is { } page
            ? BitConverter.ToInt64(page) : 0;

    /// <exception cref="IOException">A file is missing or in use.</exception>
    public static SimulatedQemu Start(Machine machine, ImmutableArray<string> arguments)
    {
        ILookup<string, string> options = arguments.Zip(arguments.Skip(1)).ToLookup(o => o.First, o => o.Second);
        static string? Value(string option, string key) => option.Split(',').Select(p => p.Split('=')).FirstOrDefault(p => p[0] == key)?[1];
        var qemu = new SimulatedQemu(new SimulatedProcess(machine, "kcored"), Value(options["-name"].Single(), "guest")!);
        Array.ForEach([.. options["-blockdev"]], node => qemu.Blocks.Add(JsonNode.Parse(node)!));
        qemu._devices.UnionWith(options["-device"].Select(device => Value(device, "id")).OfType<string>());
        if (machine.Hypervisors.Exists(other => other.Blocks.Disks.First().File == qemu.Blocks.Disks.First().File))
        {
            throw new IOException("Failed to get the write lock");
        }

        VmFiles files = machine.FilesOf(qemu.Vm);
        if (machine.Observer is { HasVariables: true } && machine.Find(files.FirmwareVariables) is null)
        {
            // With UEFI, the daemon would have created this file.
            using HostFile variables = qemu.Process.Files.TryOpen(files.FirmwareVariables, OpenMode.New)!;
            variables.SetLength(sizeof(long));
            variables.Sync();
            qemu.Process.Files.FlushDirectory(files.Directory);
        }

        foreach (string socket in options["-chardev"])
        {
            var oneClient = new SemaphoreSlim(1);
            qemu.Process.Serve(Value(socket, "path")!, async client =>
            {
                if (Value(socket, "id") is VmSockets.Control)
                {
                    // The launcher executes QEMU in its own process. The daemon may rely on that only after it has connected.
                    qemu.Process.Command = ["qemu", .. arguments];
                }

                using Turn turn = await Turn.TakeAsync(oneClient);
                await (Value(socket, "id") is VmSockets.Control or VmSockets.Power ? qemu.ServeMonitorAsync(client) : client.CopyToAsync(Stream.Null, 1));
            });
        }

        qemu.State = arguments.Contains("-incoming") ? "inmigrate" : arguments.Contains("-S") ? "prelaunch" : "running";
        machine.Hypervisors.Add(qemu);
        qemu.Process.Exited += status =>
        {
            qemu.State = $"gone with status {status}";
            machine.Hypervisors.Remove(qemu);
        };
        qemu.Process.Spawn(qemu.Guest.RunAsync);
        return qemu;
    }

    public void PressPowerButton() => Process.Spawn(async () =>
    {
        bool isNoticed = Runs;
        await Task.Delay(Process.Scheduler.Between(0.05, 2), Process);
        using Turn turn = await Blocks.DrainAsync();
        if (isNoticed && Runs)
        {
            Notify("SHUTDOWN", new { Reason = "guest-shutdown" });
            State = "shutdown";
            await Blocks.TryFlushAsync();
            Process.Exit(0);
        }
    });

    public void Notify(string name, object? data = null) => Array.ForEach([.. _monitors], monitor => Send(monitor, new { Event = name, Data = data }));

    private static void Send(Stream monitor, object message)
    {
        if (monitor is PipeEnd { IsClosed: false })
        {
            monitor.Write([.. JsonSerializer.SerializeToUtf8Bytes(message, Qmp), (byte)'\n']);
        }
    }

    private async Task ServeMonitorAsync(Stream monitor)
    {
        Version version = Process.Machine.QemuVersion;
        Send(monitor, new Dictionary<string, object> { ["QMP"] = new { Version = new { Qemu = new { version.Major, version.Minor, Micro = 0 } } } });
        _monitors.Add(monitor);
        using var reader = new StreamReader(monitor);
        Task earlier = Task.CompletedTask;
        while (await reader.ReadLineAsync() is { } line)
        {
            JsonNode request = JsonNode.Parse(line)!;
            LastCommand = (string?)request["execute"];
            Commands++;
            Process.Spawn(
                () => request["execute"] is null ? AnswerAsync(monitor, request, Task.CompletedTask) : earlier = AnswerAsync(monitor, request, earlier));
        }

        _monitors.Remove(monitor);
        await earlier;
    }

    private async Task AnswerAsync(Stream monitor, JsonNode request, Task earlier)
    {
        await earlier;
        await Process.PauseAsync();
        string command = (string)(request["execute"] ?? request["exec-oob"])!;
        try
        {
            object? answer = Query(command, request["arguments"]);
            await (answer is null ? ExecuteAsync(command, request["arguments"]!) : Task.CompletedTask);
            Send(monitor, new { Return = answer ?? new object(), Id = request["id"] });
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            Send(monitor, new { Error = new { Desc = e.Message }, Id = request["id"] });
        }
    }

    private object? Query(string command, JsonNode? arguments) => command switch
    {
        "query-status" => new { Status = State },
        "query-block" => new[] { new { IoStatus = State == "io-error" ? "nospace" : "ok" } },
        "query-chardev" => Array.Empty<object>(),
        "query-migrate" => _migration.Describe(),
        "query-cpu-model-expansion" => new { Model = new { Props = new { Sse = true } } },
        "qom-get" => MachineType + "-machine",
        "qom-list" => _devices.Select(device => new { Name = device }),
        _ => Blocks.Query(command, arguments),
    };

    private async Task ExecuteAsync(string command, JsonNode arguments)
    {
        switch (command)
        {
            case "qmp_capabilities" or "netdev_add" or "netdev_del" or "set_link":
                break;
            case "system_wakeup":
                throw new IOException("the guest is not suspended");
            case "system_powerdown":
                PressPowerButton();
                break;
            case "stop" when State == "running":
                State = "paused";
                using (await Blocks.DrainAsync())
                {
                    await Blocks.TryFlushAsync();
                }

                break;
            case "stop":
                break;
            case "block-set-write-threshold":
                // The command line has this node only with UEFI, which the simulated hosts lack.
                _hasThreshold = (string?)arguments["node-name"] == "variables" && Process.Machine.Observer is { HasVariables: true }
                    ? (long)arguments["write-threshold"]! > 0
                    : throw new IOException($"Device '{arguments["node-name"]}' not found");
                break;
            case "cont":
                State = State switch { "finish-migrate" => throw new IOException("Migration is not finalized yet"), "inmigrate" => State, _ => "running" };
                break;
            case "human-monitor-command":
                await Blocks.PerformAsync(Blocks.Disks.First(), ((string)arguments["command-line"]!).Split('"')[1].Split(' ') switch
                {
                    [.., "-P", var value, var at, _] => BlockRequest.Write(long.Parse(at), [byte.Parse(value)]),
                    [.., "-z", var at, _] => BlockRequest.Zero(long.Parse(at)),
                    _ => BlockRequest.Flush,
                });
                await Blocks.PerformAsync(Blocks.Disks.First(), BlockRequest.Flush);
                break;
            case "device_add":
                _devices.Add((string)arguments["id"]!);
                break;
            case "device_del":
                Process.Spawn(() => ReleaseAsync((string)arguments["id"]!));
                break;
            default:
                bool isMigration = command.StartsWith("migrate", StringComparison.Ordinal);
                await (isMigration ? _migration.ExecuteAsync(command, arguments) : Blocks.ExecuteAsync(command, arguments));
                break;
        }
    }

    private async Task ReleaseAsync(string device)
    {
        await Task.Delay(Process.Scheduler.Between(0.05, 7), Process);
        using Turn turn = await Blocks.DrainAsync();
        if (Runs && _devices.Remove(device))
        {
            Notify("DEVICE_DELETED");
        }
    }
}
