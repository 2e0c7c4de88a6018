using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Imports;

/// <summary>A file or block device of this host, or a file in an archive.</summary>
/// <param name="Name">The name for the user.</param>
/// <param name="Length">Null for a whole file.</param>
internal sealed record FilePart(string Name, string Path, long At = 0, long? Length = null)
{
    public SafeFileHandle Open() => File.OpenHandle(Path, share: FileShare.ReadWrite);

    /// <summary>Returns the beginning, or everything if the file is shorter.</summary>
    public byte[] Head(int bytes) => Pieces(bytes).FirstOrDefault().ToArray();

    /// <returns>The data of a piece is valid until the next one is requested.</returns>
    public IEnumerable<ReadOnlyMemory<byte>> Pieces(int bytes)
    {
        using SafeFileHandle file = Open();
        byte[] piece = new byte[bytes];
        long done = 0;
        while (RandomAccess.Read(file, piece.AsSpan(0, (int)Math.Min(bytes, (Length ?? long.MaxValue) - done)), At + done) is > 0 and var count)
        {
            done += count;
            yield return piece.AsMemory(0, count);
        }
    }
}
