using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Formats;

/// <summary>Reads text files that the user names, with the permissions of the user.</summary>
public static class TextFile
{
    /// <param name="name">Name of the file in error messages.</param>
    /// <param name="path">A single <c>-</c> stands for standard input.</param>
    /// <param name="next">A command that helps if the file cannot be used.</param>
    /// <exception cref="ProblemException">The file cannot be read, is too large, or is not text.</exception>
    public static string Read(string name, string path, Func<Stream> standardInput, int maxBytes, Remedy? next = null)
    {
        try
        {
            using Stream stream = path == "-" ? standardInput() : File.OpenRead(path);
            using var content = new MemoryStream();
            byte[] piece = new byte[64 << 10];
            for (int read; (read = stream.Read(piece)) > 0;)
            {
                content.Write(piece, 0, read);
                if (content.Length > maxBytes)
                {
                    throw ProblemException.Invalid($"{name} is larger than {ByteSize.Text(maxBytes)}", next);
                }
            }

            return TextDecoder.Decode(content.GetBuffer().AsSpan(0, (int)content.Length));
        }
        catch (FormatException e)
        {
            throw ProblemException.Invalid($"{name}: {e.Message}", next);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            throw ProblemException.Invalid($"there is no file {path}", next);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw ProblemException.Invalid($"{name} cannot be read: {e.Message}", next);
        }
    }
}
