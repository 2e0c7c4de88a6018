using System.Collections.Immutable;
using System.Diagnostics;
using Kcore.Client;

namespace Kcore.Transfers;

/// <summary>The surroundings of a job. A job blocks one thread from its beginning to its end, because its programs end with this thread.</summary>
/// <param name="Token">Makes the job remove what it has not finished, and throw an <see cref="OperationCanceledException"/>.</param>
public sealed record TransferContext(KcoreClient Client, IReport Report, TimeProvider Time, CancellationToken Token)
{
    /// <summary>Waits between two polls. Returns early if the job is cancelled.</summary>
    public Action<TimeSpan> Pause { get; init; } = pause => Token.WaitHandle.WaitOne(pause);

    /// <summary>Called before a program starts. Tests fail there, to end a job at each of its steps.</summary>
    public Action<ProcessStartInfo>? BeforeProgram { get; init; }

    /// <summary>The passwords of SMB shares, by user and server.</summary>
    public ImmutableDictionary<string, string> SharePasswords { get; init; } = [];

    /// <summary>Null for those of the kernel.</summary>
    internal IFileOperations? FileOperations { get; init; }

    /// <summary>Says what the job waits for, and pauses.</summary>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    internal void WaitFor(string activity, TimeSpan pause)
    {
        Report.Waiting(activity);
        Pause(pause);
        Token.ThrowIfCancellationRequested();
    }
}
