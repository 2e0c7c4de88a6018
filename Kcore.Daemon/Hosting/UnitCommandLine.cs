using System.CommandLine;

namespace Kcore.Daemon.Hosting;

/// <summary>A command that a systemd unit runs with the kcored program.</summary>
/// <param name="Verb"><c>ensure</c>, <c>vm-check</c>, <c>vm-exec</c>, <c>vm-shutdown</c>, <c>vm-release</c> or <c>vm-guard</c>.</param>
/// <param name="Kind"><c>network</c> or <c>nics</c>; only for <c>ensure</c>.</param>
/// <param name="Name">The name of the network or VM.</param>
/// <param name="DataDirectory">Null for the default one.</param>
/// <param name="RuntimeDirectory">Null for the default one.</param>
internal sealed record UnitRequest(string Verb, string? Kind, string Name, string? DataDirectory, string? RuntimeDirectory)
{
    /// <summary>The directories of the storages; only for <c>vm-check</c>.</summary>
    public IReadOnlyList<string> Storages { get; init; } = [];

    /// <summary>The PCI devices and whole disks of the VM, as JSON; only for <c>vm-check</c>.</summary>
    public IReadOnlyList<string> Devices { get; init; } = [];
}

/// <summary>The commands that only systemd units call. The help does not list them.</summary>
internal static class UnitCommandLine
{
    public const string Ensure = "ensure";
    public const string Check = "vm-check";
    public const string Execute = "vm-exec";
    public const string Shutdown = "vm-shutdown";
    public const string Release = "vm-release";

    /// <summary>Runs only on hosts without systemd, in place of its watchdog.</summary>
    public const string Guard = "vm-guard";

    public static IEnumerable<Command> Commands(Func<UnitRequest, CancellationToken, Task<int>> run)
    {
        foreach (string verb in (string[])[Ensure, Check, Execute, Shutdown, Release, Guard])
        {
            var data = new Option<string?>("--vm-data-dir");
            var runtime = new Option<string?>("--vm-runtime-dir");
            var storages = new Option<string[]>("--vm-storage");
            var devices = new Option<string[]>("--vm-device");
            var kind = new Argument<string>("kind");
            var name = new Argument<string>("name");
            var command = new Command(verb) { data, runtime, storages, devices };
            command.Hidden = true;
            if (verb == Ensure)
            {
                command.Arguments.Add(kind);
            }

            command.Arguments.Add(name);
            command.SetAction((parsed, token) => run(
                new UnitRequest(verb, verb == Ensure ? parsed.GetValue(kind) : null, parsed.GetValue(name)!, parsed.GetValue(data), parsed.GetValue(runtime))
                {
                    Storages = parsed.GetValue(storages) ?? [],
                    Devices = parsed.GetValue(devices) ?? [],
                },
                token));
            yield return command;
        }
    }
}
