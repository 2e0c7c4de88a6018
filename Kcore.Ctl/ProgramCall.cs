using System.Collections.Frozen;
using System.Collections.Immutable;
using System.ComponentModel;
using System.Diagnostics;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl;

/// <param name="Program">The name of a program, such as ssh.</param>
/// <param name="Input">Its standard input. Null for that of kctl.</param>
internal sealed record ProgramCall(string Program, ImmutableArray<string> Arguments, Stream? Input)
{
    /// <summary>Variables that the program gets in addition to those of kctl.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = FrozenDictionary<string, string>.Empty;

    /// <summary>Bytes that the program reads before <see cref="Input"/>, which must not be null then.</summary>
    public ReadOnlyMemory<byte> InputPrefix { get; init; }

    /// <summary>Receives the standard output. If null, the program writes to that of kctl.</summary>
    public Stream? Output { get; init; }

    /// <summary>Receives the standard error. If null, the program writes to that of kctl.</summary>
    public Stream? Errors { get; init; }

    /// <summary>Runs the program.</summary>
    /// <exception cref="ProblemException">The program does not exist.</exception>
    public static int Start(ProgramCall call)
    {
        using Process process = new()
        {
            StartInfo = new ProcessStartInfo(call.Program, call.Arguments)
            {
                UseShellExecute = false,
                RedirectStandardInput = call.Input is not null,
                RedirectStandardOutput = call.Output is not null,
                RedirectStandardError = call.Errors is not null,
            },
        };
        foreach ((string name, string value) in call.Environment)
        {
            process.StartInfo.Environment[name] = value;
        }

        try
        {
            ProgramPath.Start(process);
        }
        catch (Win32Exception e)
        {
            throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, $"{call.Program} could not be started: {e.Message}", [], null));
        }

        // A program may answer before it has read all its input.
        Task output = call.Output is null ? Task.CompletedTask : process.StandardOutput.BaseStream.CopyToAsync(call.Output);
        Task errors = call.Errors is null ? Task.CompletedTask : process.StandardError.BaseStream.CopyToAsync(call.Errors);
        try
        {
            if (call.Input is not null)
            {
                process.StandardInput.BaseStream.Write(call.InputPrefix.Span);
                call.Input.CopyTo(process.StandardInput.BaseStream);
                process.StandardInput.Close();
            }
        }
        catch (IOException)
        {
            // The program ended early. Its exit code tells why.
        }

        Task.WhenAll(output, errors).GetAwaiter().GetResult();
        process.WaitForExit();
        return process.ExitCode;
    }
}
