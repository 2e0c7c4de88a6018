using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Kcore.Transfers.Formats;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <param name="Writable">The file that clients can write. Null if they cannot.</param>
internal sealed record NbdExport(string Name, Func<FileContent> Content, Inode? Writable = null, Bitmap? Bitmap = null)
{
    public List<Stream> Clients { get; } = [];
}

/// <summary>Serves disks to one client, as QEMU and qemu-nbd do (doc/proto.md of the NBD project).</summary>
internal sealed class NbdServer(Stream client, Func<string, NbdExport?> find)
{
    private const uint Go = 7, SetContext = 10, Acknowledged = 1, Information = 3, Context = 4, UnknownExport = 0x80000006;
    private const uint Allocation = 0, Changes = 1;
    private const ushort ErrorChunk = 0x8001;
    private const CopyCommand BlockStatus = (CopyCommand)7;

    /// <exception cref="IOException">The client has disconnected.</exception>
    public async Task ServeAsync()
    {
        Send([.. "NBDMAGICIHAVEOPT"u8, 0, 3]);
        await TakeAsync(sizeof(uint));
        NbdExport export = await NegotiateAsync();
        export.Clients.Add(client);
        while (true)
        {
            var request = CopyRequest.Read(await TakeAsync(CopyRequest.HeaderBytes));
            Answer(export, request, await TakeAsync((int)request.DataLength));
        }
    }

    private static byte[] Number(long value, int bytes = sizeof(uint)) => [.. Enumerable.Range(1, bytes).Select(i => (byte)(value >> (8 * (bytes - i))))];

    private static byte[] Extents(uint context, CopyRequest request, Func<long, int> flagsAt)
    {
        List<byte> extents = [.. Number(context)];
        for (long from = (long)request.At, to = from, end = from + request.Length; from < end; from = to)
        {
            for (int flags = flagsAt(from); to < end && flagsAt(to) == flags;)
            {
                to += FileContent.PageBytes;
            }

            extents.AddRange([.. Number(to - from), .. Number(flagsAt(from))]);
        }

        return [.. extents];
    }

    private async Task<NbdExport> NegotiateAsync()
    {
        while (true)
        {
            byte[] header = await TakeAsync(16), data = await TakeAsync(BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(12)));
            uint option = BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(8));
            NbdExport? export = data is [] ? null : find(Encoding.UTF8.GetString(data, sizeof(int), BinaryPrimitives.ReadInt32BigEndian(data)));
            void Reply(uint type, byte[] body) => Send([.. Number(0x3e889045565a9, 8), .. Number(option), .. Number(type), .. Number(body.Length), .. body]);
            if (option == Go && export is not null)
            {
                Reply(Information, [0, 0, .. Number(export.Content().Length, 8), 0, 1]);
                Reply(Acknowledged, []);
                return export;
            }

            if (option == SetContext)
            {
                Reply(Context, [.. Number(Allocation), .. "base:allocation"u8]);
                if (export?.Bitmap is { } bitmap)
                {
                    Reply(Context, [.. Number(Changes), .. Encoding.UTF8.GetBytes("qemu:dirty-bitmap:" + bitmap.Name)]);
                }
            }

            Reply(option == Go ? UnknownExport : Acknowledged, []);
        }
    }

    private void Answer(NbdExport export, CopyRequest request, byte[] data)
    {
        void Chunk(ushort type, byte[] body, bool isLast = true) => Send(
        [
            .. Number(0x668e33ef), .. Number(isLast ? 1 : 0, 2), .. Number(type, 2), .. Number((long)request.Cookie, 8),
            .. Number(body.Length), .. body,
        ]);

        FileContent content = export.Content();
        switch (request.Command)
        {
            case CopyCommand.Read when !content.CanRead((long)request.At, request.Length):
                Chunk(ErrorChunk, [.. Number(Volume.InputOutputError), 0, 0]);
                break;
            case CopyCommand.Read:
                byte[] read = new byte[request.Length];
                content.Read(read, (long)request.At);
                Chunk(1, [.. Number((long)request.At, 8), .. read]);
                break;
            case BlockStatus:
                Chunk(5, Extents(Changes, request, at => export.Bitmap?.Has(at) == true ? 1 : 0), isLast: false);
                Chunk(5, Extents(Allocation, request, at => content.Pages.ContainsKey(at) ? 0 : 3));
                break;
            default:
                var reply = new ArrayBufferWriter<byte>();
                new CopyReply(Change(export.Writable!, request, data), request.Cookie).Write(reply);
                client.Write(reply.WrittenSpan);
                break;
        }
    }

    /// <returns>An errno, or zero.</returns>
    private static uint Change(Inode file, CopyRequest request, byte[] data)
    {
        try
        {
            if (request.Command == CopyCommand.Flush)
            {
                file.Sync();
            }
            else
            {
                file.Change(file.Content.Cleared((long)request.At, request.Length).Written(data, (long)request.At));
            }

            return 0;
        }
        catch (IOException e)
        {
            return (uint)e.HResult;
        }
    }

    private void Send(byte[] bytes) => client.Write(bytes);

    private async Task<byte[]> TakeAsync(int length)
    {
        byte[] bytes = new byte[length];
        await client.ReadExactlyAsync(bytes);
        return bytes;
    }
}
