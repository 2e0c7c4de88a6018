using System.Diagnostics;

namespace Kcore.Ctl;

/// <summary>The environment of a command, except for the daemon's socket. Tests replace it to run commands in their own process.</summary>
/// <param name="Out">Standard output, for the result.</param>
/// <param name="Error">Standard error, for progress, warnings and errors.</param>
/// <param name="Variable">Reads an environment variable.</param>
/// <param name="Pause">Waits between two polls. Returns early if <paramref name="Interrupted"/> is cancelled.</param>
/// <param name="ColourErrors">True if standard error is a terminal and NO_COLOR is not set.</param>
/// <param name="IsErrorTerminal">True if standard error is a terminal that can overwrite a line, which is needed for progress.</param>
/// <param name="Input">Opens standard input.</param>
/// <param name="Interrupted">Cancelled by SIGINT or SIGTERM.</param>
internal sealed record Surroundings(
    TextWriter Out,
    TextWriter Error,
    Func<string, string?> Variable,
    TimeProvider Time,
    Action<TimeSpan> Pause,
    bool ColourErrors,
    bool IsErrorTerminal,
    Func<Stream> Input,
    CancellationToken Interrupted)
{
    /// <summary>True if standard output is a terminal. Text from a guest must then not contain control sequences.</summary>
    public bool IsOutputTerminal { get; init; }

    public bool IsInputTerminal { get; init; }

    /// <summary>Runs a program on the terminal of kctl, and returns its exit code.</summary>
    public Func<ProgramCall, int> Run { get; init; } = ProgramCall.Start;

    /// <inheritdoc cref="Transfers.TransferContext.BeforeProgram"/>
    public Action<ProcessStartInfo>? BeforeProgram { get; init; }

    /// <summary>Directory of the host's configuration.</summary>
    public string Etc { get; init; } = "/etc";
}
