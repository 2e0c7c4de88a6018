using System.Runtime.InteropServices;

namespace Kcore.TestKit.Lan;

/// <summary>Removes the LAN and everything that runs in it if the benchmark is interrupted.</summary>
public sealed class Interruption : IAsyncDisposable
{
    private readonly PosixSignalRegistration[] _signals;
    private readonly Lazy<Task> _end;

    public Interruption(NodeLan lan)
    {
        _end = new(() => EndAsync(lan));
        _signals = [.. new[] { PosixSignal.SIGINT, PosixSignal.SIGTERM }.Select(s => PosixSignalRegistration.Create(s, context =>
        {
            context.Cancel = true;
            _ = _end.Value;
        }))];
    }

    /// <summary>
    /// Never returns after an interruption. Otherwise, errors caused by the removal could end the process before the
    /// LAN is removed completely.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (_end.IsValueCreated)
        {
            await _end.Value;
        }

        foreach (PosixSignalRegistration signal in _signals)
        {
            signal.Dispose();
        }
    }

    private static async Task EndAsync(NodeLan lan)
    {
        try
        {
            await lan.DisposeAsync();
        }
        finally
        {
            Environment.Exit(130);
        }
    }
}
