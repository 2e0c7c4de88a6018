using System.Diagnostics;
using System.Text;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>
/// A shell script that owns kernel objects and removes them when its standard input ends. That happens when this object is disposed, and also when
/// the test process dies.
/// </summary>
internal sealed class OwnedProcess : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly string _cueText;
    private volatile TaskCompletionSource _cue = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private OwnedProcess(Process process, string cue)
    {
        _process = process;
        _cueText = cue;
        process.OutputDataReceived += OnLine;
        process.ErrorDataReceived += OnLine;
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    public int Pid => _process.Id;

    /// <summary>Completes when the script has printed its cue, or when its output has ended.</summary>
    public Task Cue => _cue.Task;

    public string Output
    {
        get
        {
            lock (_output)
            {
                return _output.ToString();
            }
        }
    }

    /// <param name="cue">Part of the line that completes <see cref="Cue"/>.</param>
    /// <param name="unshare">New namespaces for the script, as options of unshare(1).</param>
    public static OwnedProcess Start(
        string cue,
        IReadOnlyList<string> unshare,
        string script,
        IReadOnlyList<string> arguments,
        IReadOnlyDictionary<string, string>? environment = null)
    {
        // Start a new session, so that a signal to the test's process group does not end the script before it has cleaned up.
        Process process = Command.Start(
            "setsid", ["unshare", .. unshare, "/bin/sh", "-c", script, "kcore-test", .. arguments], environment);
        return new OwnedProcess(process, cue);
    }

    /// <summary>Waits for <see cref="Cue"/>, which then stands for the next cue.</summary>
    public async Task TakeCueAsync(TimeSpan within)
    {
        await Cue.WaitAsync(within);
        _cue = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>Writes one line to the script's standard input.</summary>
    public async Task OrderAsync(string line)
    {
        await _process.StandardInput.WriteLineAsync(line);
        await _process.StandardInput.FlushAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _process.StandardInput.Close();
        using CancellationTokenSource deadline = new(Timeout);
        try
        {
            await _process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException e)
        {
            _process.Kill(entireProcessTree: true);
            throw new TimeoutException($"The owner of a host did not end within {Timeout.TotalSeconds:0} s:\n{Output}", e);
        }
        finally
        {
            _process.Dispose();
        }
    }

    private void OnLine(object sender, DataReceivedEventArgs e)
    {
        if (e.Data is { } line)
        {
            lock (_output)
            {
                _output.AppendLine(line);
            }
        }

        if (e.Data is null || e.Data.Contains(_cueText, StringComparison.Ordinal))
        {
            _cue.TrySetResult();
        }
    }
}
