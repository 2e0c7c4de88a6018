using System.Diagnostics;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers;

namespace Kcore.Ctl.Tests;

/// <summary>Creates the context for a job that runs without kctl, and keeps what the job says.</summary>
internal sealed class JobRecorder : IReport
{
    public List<string> Lines { get; } = [];

    public Action<TransferProgress>? OnProgress { get; init; }

    /// <summary>Returns the name of the program behind the wrapper that ties it to its parent.</summary>
    public static string ProgramOf(ProcessStartInfo start) =>
        Path.GetFileName(start.ArgumentList.SkipWhile(word => word != $"{Environment.ProcessId}").ElementAt(1));

    public TransferContext Context(string socket = "/nowhere", CancellationToken token = default) =>
        new(new KcoreClient(new SocketEndpoint(socket), token), this, TimeProvider.System, token) { Pause = _ => { } };

    public void Progress(TransferProgress progress) => OnProgress?.Invoke(progress);

    public void Activity(string text) => Lines.Add(text);

    public void Note(string text) => Lines.Add(text);

    public void Warn(string text) => Lines.Add(text);
}
