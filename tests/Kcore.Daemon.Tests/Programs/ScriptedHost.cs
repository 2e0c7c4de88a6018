using Kcore.Daemon.Programs;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Programs;

/// <summary>
/// Shell scripts in place of the host's programs, and a clock on which a time limit passes only while a script hangs. Shorter pauses pass at once.
/// </summary>
internal sealed class ScriptedHost : TimeProvider, IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-scripts-").FullName;
    private readonly SteppedTime _time = new();

    /// <summary>The command lines of all calls so far.</summary>
    public string[] Calls => File.Exists(PathOf("calls")) ? File.ReadAllLines(PathOf("calls")) : [];

    public string PathOf(string name) => Path.Combine(_directory, name);

    /// <summary>Writes a program. With the command <c>hang</c>, it does not answer.</summary>
    public string Script(string name, string commands) => Executable.Write(
        PathOf(name), $"#!/bin/sh\ncd '{_directory}'\necho {name} \"$@\" >> calls\nhang() {{ : > hangs; exec sleep 600; }}\n{commands}\n");

    public SystemdSupervisor Systemd() => new(new UnitFiles(_directory, transientDirectory: _directory), this, _directory);

    public void Advance(TimeSpan by) => _time.Advance(by);

    /// <summary>Waits for a call, and lets the time limit of each script that hangs pass.</summary>
    public async Task<T> RunAsync<T>(Task<T> call, TimeSpan? hang = null)
    {
        while (await Task.WhenAny(call, Task.Delay(10)) != call)
        {
            if (File.Exists(PathOf("hangs")))
            {
                File.Delete(PathOf("hangs"));
                _time.Advance(hang ?? UnitCommands.Timeout);
            }
        }

        return await call;
    }

    public override long TimestampFrequency => _time.TimestampFrequency;

    public override long GetTimestamp() => _time.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        dueTime < UnitCommands.Timeout
            ? base.CreateTimer(callback, state, TimeSpan.FromMilliseconds(1), period)
            : _time.CreateTimer(callback, state, dueTime, period);

    public void Dispose() => Directory.Delete(_directory, recursive: true);
}
