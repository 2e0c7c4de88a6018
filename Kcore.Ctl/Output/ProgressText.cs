using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>
/// Writes progress to standard error. On a terminal, it overwrites a single line. Otherwise, such as in a log, it writes a new line every
/// <see cref="Interval"/>. After a transfer that took longer than <see cref="Notable"/>, the last line with its amount stays visible.
/// </summary>
internal sealed class ProgressText(Surroundings surroundings) : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan Notable = TimeSpan.FromSeconds(2);

    /// <summary>The speed is averaged over this time. This smooths short fluctuations but still follows changes of the connection.</summary>
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(5);

    /// <summary>Disables line wrapping. On a narrow terminal, a wrapped line could not be overwritten.</summary>
    private const string Overwrite = "\r\u001b[?7l";
    private const string EndOfLine = "\u001b[K\u001b[?7h";

    private readonly Queue<(long At, long Bytes)> _samples = new();
    private string? _transfer;
    private int? _pass;
    private long _doneBytes;
    private long _transferBegan;
    private bool _isTold;
    private bool _isOpen;
    private long _written = surroundings.Time.GetTimestamp();

    private bool IsNotable => surroundings.Time.GetElapsedTime(_transferBegan) >= Notable;

    public void Show(TransferProgress transfer)
    {
        if (transfer.What != _transfer)
        {
            EndTransfer();
            (_transfer, _transferBegan, _isTold) = (transfer.What, surroundings.Time.GetTimestamp(), false);
            _samples.Clear();
        }

        if (transfer.Pass != _pass || transfer.DoneBytes < _doneBytes)
        {
            // The amount goes back with each pass of the memory and each round of a disk, so earlier samples would give a wrong speed.
            _pass = transfer.Pass;
            _samples.Clear();
        }

        _doneBytes = transfer.DoneBytes;
        string speed = Speed(transfer.DoneBytes) is { } perSecond ? $", {ByteSize.Text(perSecond)}/s{Remaining(transfer, perSecond)}" : "";
        Write(transfer.Text(speed), isDue: !_isTold && IsNotable);
    }

    /// <summary>Shows what the command is waiting for, without amounts.</summary>
    public void Show(string text)
    {
        EndTransfer();
        Write(text, isDue: false);
    }

    public void Dispose() => Clear();

    /// <summary>Keeps the last line of a long transfer and removes any other progress.</summary>
    public void Clear()
    {
        EndTransfer();
        if (_isOpen)
        {
            surroundings.Error.Write($"\r{EndOfLine}");
            _isOpen = false;
        }
    }

    private void EndTransfer()
    {
        if (_transfer is not null && _isOpen && IsNotable)
        {
            surroundings.Error.WriteLine();
            _isOpen = false;
        }

        _transfer = null;
    }

    private void Write(string text, bool isDue)
    {
        if (surroundings.IsErrorTerminal)
        {
            surroundings.Error.Write($"{Overwrite}{Printable.Of(text)}{EndOfLine}");
            _isOpen = true;
        }
        else if (isDue || surroundings.Time.GetElapsedTime(_written) >= Interval)
        {
            surroundings.Error.WriteLine(Printable.Of(text));
            _isTold = true;
            _written = surroundings.Time.GetTimestamp();
        }
    }

    /// <summary>Returns how long the transfer still takes at this speed. Empty if that is unknown or less than a second.</summary>
    private static string Remaining(TransferProgress transfer, long perSecond) =>
        perSecond > 0 && (transfer.TotalBytes - transfer.DoneBytes) / perSecond is > 0 and { } seconds ? $", {TimeText.Age(TimeSpan.FromSeconds(seconds))} left" : "";

    private long? Speed(long bytes)
    {
        long now = surroundings.Time.GetTimestamp();
        _samples.Enqueue((now, bytes));
        while (_samples.Count > 2 && surroundings.Time.GetElapsedTime(_samples.Peek().At, now) > Window)
        {
            _samples.Dequeue();
        }

        (long since, long before) = _samples.Peek();
        double seconds = surroundings.Time.GetElapsedTime(since, now).TotalSeconds;
        if (seconds < 0.5)
        {
            return null;
        }

        // Round down to full MiB/s, because decimals would only flicker.
        long speed = (long)((bytes - before) / seconds);
        return speed < 10 * ByteSize.MiB ? speed : speed / ByteSize.MiB * ByteSize.MiB;
    }
}
