using System.Runtime.InteropServices;
using System.Text;
using Kcore.Client;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Ctl.Consoles;

/// <summary>The reason why a console session ended.</summary>
internal enum ConsoleEnd
{
    /// <summary>The user left the console, or the input from a pipe ended and the guest answered it.</summary>
    Left = 0,

    /// <summary>The daemon closed the connection.</summary>
    Closed = 1,
}

/// <summary>Connects the terminal or the pipes of kctl to the serial port of a VM.</summary>
internal sealed class ConsoleSession(Surroundings surroundings, ApiStream console)
{
    private const byte Leave = 0x1d;
    private const int PieceBytes = 16 * 1024;

    /// <summary>Interval at which the session checks whether the input has ended.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>After input from a pipe ends, the session waits until the guest has sent nothing for this time.</summary>
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Maximum time that the session continues after input from a pipe has ended. Without it, a guest that writes constantly would never let the command end.
    /// </summary>
    private static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(10);

    private volatile bool _hasLeft;
    private volatile bool _isInputOver;

    /// <exception cref="OperationCanceledException">The program that reads the output has ended.</exception>
    public ConsoleEnd Run(string vm)
    {
        // Without this handler, SIGHUP would end kctl and leave the terminal in raw mode. Other signals are handled for all commands.
        using PosixSignalRegistration closed = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            End();
        });
        if (surroundings.IsInputTerminal)
        {
            surroundings.Error.WriteLine($"connected to VM '{Output.Printable.Of(vm)}'; leave with Ctrl-]");
        }

        using RawTerminal? terminal = surroundings.IsInputTerminal ? RawTerminal.Enter(surroundings.IsOutputTerminal ? surroundings.Out : null) : null;
        new Thread(Type) { IsBackground = true, Name = "input" }.Start();
        return Show();
    }

    private ConsoleEnd Show()
    {
        byte[] piece = new byte[PieceBytes];
        char[] text = new char[PieceBytes];
        Decoder decoder = Encoding.UTF8.GetDecoder();
        long? over = null;
        Task<int> reading = ReadAsync(piece);
        while (true)
        {
            if (_isInputOver)
            {
                over ??= surroundings.Time.GetTimestamp();
                if (Task.WaitAny([reading], Silence) < 0 || surroundings.Time.GetElapsedTime(over.Value) > AnswerMax)
                {
                    return ConsoleEnd.Left;
                }
            }
            else if (Task.WaitAny([reading], PollInterval) < 0)
            {
                continue;
            }

            int read = reading.GetAwaiter().GetResult();
            if (read == 0)
            {
                return _hasLeft ? ConsoleEnd.Left : ConsoleEnd.Closed;
            }

            try
            {
                surroundings.Out.Write(text, 0, decoder.GetChars(piece, 0, read, text, 0));
                surroundings.Out.Flush();
            }
            catch (IOException e)
            {
                throw new OperationCanceledException("nobody reads the output any more", e);
            }

            reading = ReadAsync(piece);
        }
    }

    /// <returns>Zero at the end of the connection.</returns>
    private async Task<int> ReadAsync(byte[] piece)
    {
        try
        {
            return await console.ReadAsync(piece);
        }
        catch (Exception e) when (_hasLeft && e is IOException or ObjectDisposedException)
        {
            return 0;
        }
    }

    private void Type()
    {
        try
        {
            // Do not use the console stream, because it waits for complete lines and echoes them.
            using Stream input = surroundings.IsInputTerminal
                ? new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read, bufferSize: 0)
                : surroundings.Input();
            byte[] piece = new byte[PieceBytes];
            while (input.Read(piece) is > 0 and var read)
            {
                int leave = surroundings.IsInputTerminal ? piece.AsSpan(0, read).IndexOf(Leave) : -1;
                console.Write(piece.AsSpan(0, leave < 0 ? read : leave));
                if (leave >= 0)
                {
                    End();
                    return;
                }
            }

            _isInputOver = true;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The terminal or the connection was closed.
            End();
        }
    }

    private void End()
    {
        _hasLeft = true;
        console.Abort();
    }
}
