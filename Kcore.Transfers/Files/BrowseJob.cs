using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Files;

/// <summary>The first frame of a connection to a <see cref="BrowseJob"/>.</summary>
/// <param name="IsDownload">
/// Whether frames with the content follow the answer. An empty frame ends them. A further answer then has the problem, if there was one.
/// </param>
public sealed record FileQuestion(string? Path, string? FileSystem, bool IsDownload);

/// <summary>The first frame that a <see cref="BrowseJob"/> sends, and the last one of a download.</summary>
public sealed record FileAnswer(GuestFileList? List, Problem? Problem);

[JsonSerializable(typeof(FileQuestion))]
[JsonSerializable(typeof(FileAnswer))]
public sealed partial class BrowseJson : JsonSerializerContext;

/// <summary>Bytes after their number. Both ends are the same program, so the format may change.</summary>
public static class Frames
{
    public static async Task WriteAsync(Stream stream, ReadOnlyMemory<byte> frame, CancellationToken token)
    {
        byte[] length = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(length, frame.Length);
        await stream.WriteAsync(length, token);
        await stream.WriteAsync(frame, token);
    }

    /// <exception cref="IOException">The connection has ended.</exception>
    public static async Task<byte[]> ReadAsync(Stream stream, CancellationToken token)
    {
        byte[] length = new byte[sizeof(int)];
        await stream.ReadExactlyAsync(length, token);
        byte[] frame = new byte[BinaryPrimitives.ReadInt32BigEndian(length)];
        await stream.ReadExactlyAsync(frame, token);
        return frame;
    }
}

/// <summary>Answers one question after the other about the files in a backup, so that libguestfs starts once for a visit.</summary>
/// <param name="Socket">Appears as soon as the backup is open.</param>
public sealed record BrowseJob(BackupOrigin Origin, VmIdentity Vm, string Backup, string Socket)
{
    /// <summary>The job ends after this time without a question, because no backup of the VM can be pruned meanwhile.</summary>
    private static readonly TimeSpan IdleMax = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(500);

    /// <exception cref="ProblemException">The backup cannot be opened.</exception>
    public void Run(TransferContext context)
    {
        using var browser = new BackupBrowser(context, Origin, Vm, Backup);
        using Socket listener = UnixListener.Open(Socket);
        for (long asked = context.Time.GetTimestamp(); context.Time.GetElapsedTime(asked) < IdleMax && !browser.HasEnded;)
        {
            context.Token.ThrowIfCancellationRequested();
            if (!listener.Poll(Poll, SelectMode.SelectRead))
            {
                continue;
            }

            using var client = new NetworkStream(listener.Accept(), ownsSocket: true);
            context.Report.Activity($"reading the backup of VM '{Vm.Name}'");
            Answer(context, browser, client);
            asked = context.Time.GetTimestamp();
        }
    }

    private static void Answer(TransferContext context, BackupBrowser browser, Stream client)
    {
        void Send(ReadOnlyMemory<byte> frame) => Frames.WriteAsync(client, frame, context.Token).GetAwaiter().GetResult();
        try
        {
            byte[] asked = Frames.ReadAsync(client, context.Token).GetAwaiter().GetResult();
            FileQuestion question = JsonSerializer.Deserialize(asked, BrowseJson.Default.FileQuestion)!;
            FileAnswer answer = Find(browser, question);
            Send(JsonSerializer.SerializeToUtf8Bytes(answer, BrowseJson.Default.FileAnswer));
            if (question.IsDownload && answer.List is not null)
            {
                var end = new FileAnswer(null, Download(answer.List));
                Send(default);
                Send(JsonSerializer.SerializeToUtf8Bytes(end, BrowseJson.Default.FileAnswer));
            }
        }
        catch (IOException)
        {
            // The client has left.
        }

        Problem? Download(GuestFileList found)
        {
            try
            {
                browser.Read(found, SendAll);
                return null;
            }
            catch (ProblemException failure)
            {
                return failure.Problem;
            }
        }

        void SendAll(Stream content)
        {
            byte[] piece = new byte[BlockSum.BlockBytes];
            for (int count = content.Read(piece); count > 0; count = content.Read(piece))
            {
                Send(piece.AsMemory(0, count));
                context.Report.Activity("sending a file");
            }
        }
    }

    private static FileAnswer Find(BackupBrowser browser, FileQuestion question)
    {
        try
        {
            GuestFileList list = browser.List(question.Path, question.FileSystem, hasContent: !question.IsDownload);
            if (question.IsDownload)
            {
                BackupBrowser.CheckReadable(list);
            }

            return new FileAnswer(list, null);
        }
        catch (ProblemException failure)
        {
            return new FileAnswer(null, failure.Problem);
        }
    }
}
