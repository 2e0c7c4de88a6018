using System.CommandLine;
using System.Diagnostics;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Commands.Arguments;
using Kcore.TestKit;

namespace Kcore.Ctl.Tests;

/// <summary>Runs the real command line in-process.</summary>
internal sealed class Kctl : IDisposable
{
    private readonly StringWriter _out = new() { NewLine = "\n" };
    private readonly StringWriter _error = new() { NewLine = "\n" };

    public SteppedTime Time { get; init; } = new();

    public CancellationTokenSource Interrupt { get; } = new();

    public Action? OnPause { get; init; }

    public string Input { get; init; } = "";

    /// <summary>True if standard error is a terminal, where kctl can overwrite a line.</summary>
    public bool IsTerminal { get; init; }

    /// <summary>Receives the output instead of <see cref="Out"/>.</summary>
    public TextWriter? Output { get; init; }

    /// <summary>Receives the programs that kctl starts.</summary>
    public Func<ProgramCall, int> OnRun { get; init; } = call => throw new InvalidOperationException($"{call.Program} was not expected");

    /// <summary>Called before a job starts a program.</summary>
    public Action<ProcessStartInfo>? BeforeProgram { get; init; }

    /// <summary>The value of KCORE_HOST.</summary>
    public string? Host { get; init; }

    public string Etc { get; init; } = "/nowhere";

    public string Out => _out.ToString();

    public string Error => _error.ToString();

    public static KctlResult Run(string socket, params string[] args)
    {
        using var kctl = new Kctl();
        return new KctlResult(kctl.Invoke(socket, args), kctl.Out, kctl.Error);
    }

    public static KctlResult Against(Func<string, byte[]> answer, params string[] args)
    {
        using var daemon = new FakeDaemon(answer);
        return Run(daemon.Path, args);
    }

    public ExitCode Invoke(string socket, params string[] args) => CommandLine.Run(args, Around(socket));

    public RootCommand Commands() => CommandLine.Build(new GlobalOptions(), Around("/nowhere"));

    /// <summary>Returns the commands without subcommands, each with its line, such as <c>kctl get vms</c>.</summary>
    public IEnumerable<(string Line, Command Command)> Leaves() => LeavesOf("kctl", Commands());

    public void Dispose() => Interrupt.Dispose();

    private static IEnumerable<(string Line, Command Command)> LeavesOf(string line, Command command) =>
        command.Subcommands.Count == 0 ? [(line, command)] : command.Subcommands.SelectMany(c => LeavesOf($"{line} {c.Name}", c));

    private Surroundings Around(string socket) => new(
        Output ?? _out,
        _error,
        name => name switch { "KCORE_SOCKET" => socket, "KCORE_HOST" => Host, _ => null },
        Time,
        pause =>
        {
            OnPause?.Invoke();
            Time.Advance(pause);
        },
        ColourErrors: false,
        IsTerminal,
        () => new MemoryStream(System.Text.Encoding.UTF8.GetBytes(Input)),
        Interrupt.Token)
    {
        Run = OnRun,
        BeforeProgram = BeforeProgram,
        Etc = Etc,
    };
}
