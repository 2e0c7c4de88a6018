using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>A request, or a part of a long write.</summary>
/// <param name="Request">Its range is that of the piece.</param>
/// <param name="IsLast">Whether the request is complete with this piece, and needs its reply.</param>
internal readonly record struct RequestPiece(CopyRequest Request, ReadOnlyMemory<byte> Data, bool IsLast);

/// <summary>
/// Cuts the bytes of a connection into requests, and long writes into pieces. An interrupted write therefore leaves no incomplete sector. Pure.
/// </summary>
/// <param name="diskBytes">The size of the disk.</param>
internal sealed class RequestReader(long diskBytes)
{
    public const int PieceBytes = 64 * 1024;

    /// <summary>The size of a buffer for a piece and the headers of the following requests.</summary>
    public const int BufferBytes = PieceBytes + 4096;

    private const int StateBytesMax = 255;

    /// <summary>The request whose header was read, without the pieces that were returned.</summary>
    private CopyRequest? _rest;

    /// <param name="received">The method removes the bytes that it has used.</param>
    /// <returns>False if the next piece has not arrived completely.</returns>
    /// <exception cref="InvalidDataException">The request is unknown, or exceeds the disk.</exception>
    public bool TryRead(ref ReadOnlyMemory<byte> received, out RequestPiece piece)
    {
        if (_rest is null && received.Length >= CopyRequest.HeaderBytes)
        {
            _rest = Check(CopyRequest.Read(received.Span));
            received = received[CopyRequest.HeaderBytes..];
        }

        int length = (int)Math.Min(_rest?.DataLength ?? 0, PieceBytes);
        if (_rest is not { } request || received.Length < length)
        {
            piece = default;
            return false;
        }

        bool isLast = length == request.DataLength;
        piece = new RequestPiece(isLast ? request : request with { Length = PieceBytes }, received[..length], isLast);
        _rest = isLast ? null : request with { At = request.At + PieceBytes, Length = request.Length - PieceBytes };
        received = received[length..];
        return true;
    }

    private CopyRequest Check(CopyRequest request) =>
        !Enum.IsDefined(request.Command) ? throw new InvalidDataException($"unknown request {request.Command}")
        : (request.Command == CopyCommand.Checkpoint
            ? request.Length > StateBytesMax
            : request.At > (ulong)diskBytes || request.Length > (ulong)diskBytes - request.At) ? throw new InvalidDataException("the request exceeds the disk")
        : request;
}
