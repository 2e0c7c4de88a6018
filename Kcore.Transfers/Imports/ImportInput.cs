using System.ComponentModel;
using System.Diagnostics;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;

namespace Kcore.Transfers.Imports;

/// <summary>A file or a pipe that is read once. Its first bytes are known in advance, because they tell the format.</summary>
internal sealed class ImportInput : IDisposable
{
    private const int HeadBytes = 512, FeedBytes = 64 * 1024;

    private readonly Stream _stream;
    private readonly Process? _unpacker;
    private readonly Task<string>? _errors;
    private ReadOnlyMemory<byte> _ahead;
    private long _left;

    /// <param name="stream">Not closed by this object.</param>
    /// <param name="length">The input ends after this many bytes, even if the stream has more.</param>
    public ImportInput(Stream stream, long length = long.MaxValue)
        : this(stream, length, unpacker: null)
    {
    }

    private ImportInput(Stream stream, long length, Process? unpacker)
    {
        _left = length;
        (_stream, _unpacker, _errors) = (stream, unpacker, unpacker?.StandardError.ReadToEndAsync(CancellationToken.None));
        byte[] head = new byte[HeadBytes];
        Head = _ahead = head.AsMemory(0, Fill(head));
    }

    public ReadOnlyMemory<byte> Head { get; }

    /// <summary>Returns the program that unpacks a file, and its package. Null if the file is not compressed.</summary>
    public static (string Program, string Package)? UnpackerOf(ReadOnlySpan<byte> head) => head switch
    {
        [0x28, 0xB5, 0x2F, 0xFD, ..] or [>= 0x50 and <= 0x5F, 0x2A, 0x4D, 0x18, ..] => ("zstd", "zstd"),
        [0x1F, 0x8B, ..] => ("gzip", "gzip"),
        [0x89, (byte)'L', (byte)'Z', (byte)'O', ..] => ("lzop", "lzop"),
        [0xFD, (byte)'7', (byte)'z', (byte)'X', (byte)'Z', ..] => ("xz", "xz-utils"),
        _ => null,
    };

    /// <summary>Returns the content of compressed input, and otherwise this object.</summary>
    /// <exception cref="ProblemException">The program is not installed, or refuses the input.</exception>
    public ImportInput Unpacked()
    {
        if (UnpackerOf(Head.Span) is not var (program, package))
        {
            return this;
        }

        try
        {
            Process unpacker = ProgramPath.Start(new ProcessStartInfo(program, "-dc")
            {
                UseShellExecute = false,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            });
            Stream packed = unpacker.StandardInput.BaseStream;

            // Nobody waits for this thread, because a read of standard input cannot be cancelled.
            new Thread(() => Feed(packed)) { IsBackground = true }.Start();
            return new ImportInput(unpacker.StandardOutput.BaseStream, long.MaxValue, unpacker);
        }
        catch (Win32Exception)
        {
            throw new ProblemException(
                new Problem(
                    ErrorCode.FailedPrecondition, $"the file is compressed with {program}, which is not installed", [],
                    Remedy.Run($"apt-get install {package}")));
        }
    }

    /// <returns>The number of bytes, which is less than requested only at the end.</returns>
    /// <exception cref="ProblemException">The compressed data is damaged or incomplete.</exception>
    public int Fill(Span<byte> into)
    {
        int known = Math.Min(_ahead.Length, into.Length);
        _ahead.Span[..known].CopyTo(into);
        _ahead = _ahead[known..];
        int wanted = (int)Math.Min(into.Length - known, _left);
        int count = known + _stream.ReadAtLeast(into.Slice(known, wanted), wanted, throwOnEndOfStream: false);
        _left -= count - known;
        if (count < into.Length && _unpacker is not null)
        {
            _unpacker.WaitForExit();
            if (_unpacker.ExitCode != 0)
            {
                throw ProblemException.Invalid($"the compressed file is damaged or incomplete: {_errors!.GetAwaiter().GetResult().Trim()}");
            }
        }

        return count;
    }

    public void Dispose()
    {
        _unpacker?.Kill();
        _unpacker?.Dispose();
    }

    private void Feed(Stream packed)
    {
        try
        {
            using (packed)
            {
                byte[] piece = new byte[FeedBytes];
                while (Fill(piece) is > 0 and var count)
                {
                    packed.Write(piece, 0, count);
                }
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or NotSupportedException)
        {
            // Either the import has ended and closed the streams, or the program reports that its input is incomplete.
        }
    }
}
