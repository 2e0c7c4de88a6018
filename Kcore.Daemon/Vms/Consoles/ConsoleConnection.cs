using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Kcore.Daemon.Platform;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Consoles;

/// <summary>Where the serial console of a VM is.</summary>
/// <param name="Socket">Path of the console socket, on which the hypervisor serves one client at a time.</param>
/// <param name="WritesLog">True if the daemon has to write the log, because the hypervisor does not.</param>
internal sealed record ConsolePlace(string Socket, string Log, bool WritesLog);

/// <summary>The single connection to the serial console of a VM, shared by all users. It reconnects after each restart of the hypervisor.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The hub ends the line; cancellation sources whose timers have ended hold no handle.")]
internal sealed partial class ConsoleConnection(string vm, ConsolePlace place, TimeProvider time, ILogger logger)
{
    private const int PieceBytes = 16 * 1024;

    /// <summary>How many pieces of input may wait for the guest. When the queue is full, further input waits.</summary>
    private const int TypedMax = 16;

    /// <summary>After this many bytes of output, the size of the log is checked again.</summary>
    private const int CheckedBytes = 256 * 1024;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>How long to read the remaining output of a hypervisor that has ended.</summary>
    private static readonly TimeSpan FarewellLimit = TimeSpan.FromSeconds(2);

    private readonly ConsoleLog _log = new(place.Log);
    private readonly Channel<byte[]> _typed = Channel.CreateBounded<byte[]>(TypedMax);
    private readonly CancellationTokenSource _over = new();
    private readonly CancellationTokenSource _cut = new(Timeout.InfiniteTimeSpan, time);
    private readonly Lock _turn = new();
    private readonly HashSet<ConsoleClient> _clients = [];
    private readonly ConsoleTail _tail = new();
    private bool _isEnded;
    private long _logSeen;
    private long _unchecked = CheckedBytes;
    private bool _isLogBroken;

    public ConsolePlace Place => place;

    /// <summary>Adds a user, who first receives the latest output. The caller disposes the result.</summary>
    public ConsoleClient Attach()
    {
        var client = new ConsoleClient(this, time);
        lock (_turn)
        {
            client.Show(TerminalQueries.Remove(_tail.Read()));
            if (_isEnded)
            {
                client.End();
            }
            else
            {
                _clients.Add(client);
            }
        }

        return client;
    }

    public void Detach(ConsoleClient client)
    {
        lock (_turn)
        {
            _clients.Remove(client);
        }
    }

    /// <summary>Sends input to the guest. Waits if the guest has not accepted the previous input.</summary>
    public ValueTask TypeAsync(byte[] input, CancellationToken token) => _typed.Writer.WriteAsync(input, token);

    /// <summary>Ends the connection after the hypervisor has ended. Remaining output is still delivered.</summary>
    public void End()
    {
        _over.Cancel();
        _cut.CancelAfter(FarewellLimit);
    }

    /// <summary>Ends the connection at once, because the daemon stops. The VM may continue to run.</summary>
    public void Cut()
    {
        _over.Cancel();
        _cut.Cancel();
    }

    /// <summary>Maintains the connection until <see cref="End"/> or <see cref="Cut"/> is called.</summary>
    public async Task RunAsync()
    {
        // Continue on another thread, because the caller must not wait for files.
        await Task.Yield();
        try
        {
            while (!_over.IsCancellationRequested)
            {
                await ConnectAndServeAsync();
                await Task.Delay(RetryPause, time, _over.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            lock (_turn)
            {
                _isEnded = true;
                foreach (ConsoleClient client in _clients)
                {
                    client.End();
                }
            }
        }
    }

    private async Task ConnectAndServeAsync()
    {
        Stream connected;
        try
        {
            connected = await Host.Current.ConnectAsync(place.Socket, _over.Token);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return;
        }

        await using Stream socket = connected;

        // Read the log after connecting. Output from this moment may then appear twice, but none is missing.
        TakeFromLog();
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(_cut.Token);
        Task typing = TypeAsync(socket, ended.Token);
        try
        {
            byte[] piece = new byte[PieceBytes];
            while (await socket.ReadAsync(piece, _cut.Token) is > 0 and var read)
            {
                Take(piece[..read]);
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The hypervisor has ended.
        }

        await ended.CancelAsync();
        await typing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (_typed.Reader.TryRead(out _))
        {
            // Discard input for the guest that has ended, so that the next guest does not receive it.
        }

        WithLog(() => _logSeen = _log.Length);
    }

    private async Task TypeAsync(Stream socket, CancellationToken token)
    {
        await foreach (byte[] input in _typed.Reader.ReadAllAsync(token))
        {
            await socket.WriteAsync(input, token);
        }
    }

    /// <summary>Shows output that the guest wrote while the daemon was not connected, such as its first lines after the start.</summary>
    private void TakeFromLog()
    {
        byte[] missed = [];
        WithLog(() =>
        {
            // The file is shorter than before if it was rotated or created again.
            long length = _log.Length;
            missed = _log.Read(_logSeen <= length ? _logSeen : 0, ConsoleTail.MaxBytes);
            _logSeen = length;
        });
        Show(missed);
    }

    private void Take(byte[] piece)
    {
        Show(piece);
        WithLog(() =>
        {
            if (place.WritesLog)
            {
                _log.Write(piece);
            }

            _unchecked += piece.Length;
            if (_unchecked >= CheckedBytes)
            {
                _unchecked = 0;
                _log.RotateIfLarge();
            }
        });
    }

    private void Show(byte[] piece)
    {
        if (piece.Length == 0)
        {
            return;
        }

        lock (_turn)
        {
            _tail.Append(piece);
            foreach (ConsoleClient client in _clients)
            {
                client.Show(piece);
            }
        }
    }

    /// <summary>Uses the log, but ignores its failures: the console works without it, for example while the disk of the host is full.</summary>
    private void WithLog(Action act)
    {
        try
        {
            act();
            _isLogBroken = false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (!_isLogBroken)
            {
                _isLogBroken = true;
                Log.NotLogged(logger, vm, e.Message);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1820, LogLevel.Warning, "The console log of VM {Vm} cannot be used: {Cause}")]
        public static partial void NotLogged(ILogger logger, string vm, string cause);
    }
}
