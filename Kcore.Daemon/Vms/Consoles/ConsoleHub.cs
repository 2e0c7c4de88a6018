using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Consoles;

/// <summary>Manages the serial consoles of all running VMs of this node.</summary>
internal sealed class ConsoleHub(TimeProvider time, ILogger logger) : IAsyncDisposable
{
    private readonly Lock _turn = new();
    private readonly Dictionary<string, ConsoleConnection> _connections = new(StringComparer.Ordinal);
    private readonly HashSet<Task> _running = [];

    /// <summary>Connects to the console of a running VM. Idempotent: a repeated call with the same paths changes nothing.</summary>
    /// <param name="vmName">Name of the VM on this node.</param>
    /// <param name="consoleSocket">Path of the hypervisor's console socket. It may be created later.</param>
    /// <param name="consoleLog">Path of the log. It is kept below <see cref="ConsoleLog.MaxBytes"/>, with one previous file <c>.1</c>.</param>
    /// <param name="hubWritesLog">True if the hypervisor does not write the log itself.</param>
    public void Watch(string vmName, string consoleSocket, string consoleLog, bool hubWritesLog)
    {
        var place = new ConsolePlace(consoleSocket, consoleLog, hubWritesLog);
        lock (_turn)
        {
            if (_connections.TryGetValue(vmName, out ConsoleConnection? known))
            {
                if (known.Place == place)
                {
                    return;
                }

                known.End();
            }

            var connection = new ConsoleConnection(vmName, place, time, logger);
            _connections[vmName] = connection;
            _running.RemoveWhere(r => r.IsCompleted);
            _running.Add(connection.RunAsync());
        }
    }

    /// <summary>Disconnects from a VM that has ended. Its users receive the remaining output, then their connections close.</summary>
    public void Forget(string vmName)
    {
        lock (_turn)
        {
            if (_connections.Remove(vmName, out ConsoleConnection? connection))
            {
                connection.End();
            }
        }
    }

    /// <summary>Returns null if the VM does not run.</summary>
    public ConsoleConnection? Find(string vmName)
    {
        lock (_turn)
        {
            return _connections.GetValueOrDefault(vmName);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Task[] running;
        lock (_turn)
        {
            foreach (ConsoleConnection connection in _connections.Values)
            {
                connection.Cut();
            }

            _connections.Clear();
            running = [.. _running];
        }

        await Task.WhenAll(running);
    }
}
