using Kcore.Daemon.Vms.Replication;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class RequestReaderTests
{
    private const int Size = 1 << 20;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 10)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void The_pieces_have_the_effect_of_the_requests_however_the_bytes_arrive(int seed)
    {
        var random = new Random(seed);
        byte[] expected = new byte[Size], found = new byte[Size];
        using var sent = new MemoryStream();
        List<(ulong, CopyCommand)> requests = [], completed = [];
        for (ulong cookie = 1; cookie <= 40; cookie++)
        {
            int length = random.Next(3) == 0 ? random.Next(4) * RequestReader.PieceBytes : random.Next(random.Next(300_000));
            int at = random.Next(Size - length + 1);
            var request = new CopyRequest(random.Next(4) == 0 ? CopyCommand.Trim : CopyCommand.Write, 0, cookie, (ulong)at, (uint)length);
            Span<byte> data = expected.AsSpan(at, (int)request.DataLength);
            random.NextBytes(data);
            sent.Write([.. HeaderOf(request), .. data]);
            requests.Add((cookie, request.Command));
        }

        byte[] all = sent.ToArray();
        var reader = new RequestReader(Size);
        for (int used = 0, arrived = 0; arrived < all.Length;)
        {
            int space = Math.Min(all.Length, used + RequestReader.BufferBytes) - arrived;
            Assert.True(space > 0, "the reader needs more than a buffer");
            arrived += random.Next(1, Math.Min(space, random.Next(2) == 0 ? 30 : Size) + 1);
            ReadOnlyMemory<byte> rest = all.AsMemory(used..arrived);
            while (reader.TryRead(ref rest, out RequestPiece piece))
            {
                Assert.Equal(piece.Request.DataLength, (uint)piece.Data.Length);
                Assert.True(piece.IsLast || piece.Data.Length == RequestReader.PieceBytes);
                piece.Data.CopyTo(found.AsMemory((int)piece.Request.At));
                if (piece.IsLast)
                {
                    completed.Add((piece.Request.Cookie, piece.Request.Command));
                }
            }

            used = arrived - rest.Length;
        }

        Assert.Equal(requests, completed);
        Assert.True(expected.AsSpan().SequenceEqual(found));
    }

    [Theory]
    [InlineData((int)CopyCommand.Write, Size, 1)]
    [InlineData((int)CopyCommand.Write, -1, 2)]
    [InlineData((int)CopyCommand.WriteZeroes, 1, Size)]
    [InlineData((int)CopyCommand.Checkpoint, 0, 256)]
    [InlineData(5, 0, 0)]
    public void A_request_beyond_the_disk_or_of_an_unknown_kind_is_refused_before_its_data_arrives(int command, long at, int length)
    {
        ReadOnlyMemory<byte> header = HeaderOf(new CopyRequest((CopyCommand)command, 0, 1, (ulong)at, (uint)length));

        Assert.Throws<InvalidDataException>(() => new RequestReader(Size).TryRead(ref header, out _));
    }

    private static byte[] HeaderOf(CopyRequest request)
    {
        byte[] header = new byte[CopyRequest.HeaderBytes];
        request.Write(header);
        return header;
    }
}
