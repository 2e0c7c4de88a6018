using System.CommandLine;
using System.Text;
using Kcore.Client;
using Kcore.Ctl.Consoles;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>The option <c>--password</c>. With <c>-</c>, the password stays out of the history of the shell and the list of processes.</summary>
internal static class PasswordOption
{
    /// <summary>More than the daemon accepts.</summary>
    private const int MaxBytes = 1024;

    public static Option<string?> Create(string description) =>
        new("--password") { Description = $"{description}. - asks for it, or reads it from standard input", HelpName = "PASSWORD" };

    /// <exception cref="ProblemException">Standard input has no password.</exception>
    /// <exception cref="OperationCanceledException">The user has pressed Ctrl-C.</exception>
    public static string? Read(Session session, string? value)
    {
        if (value != "-")
        {
            return value;
        }

        Surroundings around = session.Surroundings;
        string password = around.IsInputTerminal ? Ask(around) : TextFile.Read("--password: standard input", "-", around.Input, MaxBytes).TrimEnd('\r', '\n');
        return password.Length > 0 ? password : throw CommandFailure.Invalid("--password: no password was entered");
    }

    /// <summary>Reads one line from a terminal in raw mode, which neither shows nor edits it.</summary>
    internal static string ReadLine(Stream keys)
    {
        List<byte> line = [];
        for (int key = keys.ReadByte(); key is not (-1 or '\r' or '\n' or '\x04') && line.Count < MaxBytes; key = keys.ReadByte())
        {
            if (key == '\x03')
            {
                throw new OperationCanceledException();
            }

            if (key is '\b' or '\x7f')
            {
                // The last character begins with the last byte that does not continue another one (RFC 3629).
                int start = Math.Max(0, line.FindLastIndex(b => (b & 0xc0) != 0x80));
                line.RemoveRange(start, line.Count - start);
            }
            else
            {
                line.Add((byte)key);
            }
        }

        return Encoding.UTF8.GetString([.. line]);
    }

    /// <summary>Shows a prompt, and reads the answer from the terminal without showing it.</summary>
    /// <exception cref="OperationCanceledException">The user has pressed Ctrl-C.</exception>
    public static string Ask(Surroundings around, string prompt = "Password: ")
    {
        try
        {
            using RawTerminal? terminal = RawTerminal.Enter(screen: null);
            around.Error.Write(prompt);
            around.Error.Flush();

            // Do not use the console stream, because it echoes the line.
            using var keys = new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read, bufferSize: 0);
            return ReadLine(keys);
        }
        finally
        {
            around.Error.WriteLine();
        }
    }
}
