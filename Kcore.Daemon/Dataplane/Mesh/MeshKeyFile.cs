using System.Buffers;
using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Kcore.Gossip;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>
/// The file with the private key, readable only by its owner. It contains the key in base64, as <c>wg genkey</c> prints it, and the id of the node. The id
/// detects a copied disk: the copy becomes another node, and two nodes with the same key could not communicate.
/// </summary>
internal sealed class MeshKeyFile(string path, NodeId owner)
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const int FileBytesMax = 128;

    public string Directory { get; } = Path.GetDirectoryName(Path.GetFullPath(path))!;

    /// <summary>Null when there is none, or only another node's.</summary>
    /// <exception cref="InvalidDataException">It holds something else.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public MeshKey? Read()
    {
        Span<byte> text = stackalloc byte[FileBytesMax];
        Span<byte> secret = stackalloc byte[FileBytesMax];
        try
        {
            using FileStream stream = File.OpenRead(path);
            int length = stream.ReadAtLeast(text, text.Length, throwOnEndOfStream: false);
            ReadOnlySpan<byte> line = text[..length].Trim(" \t\r\n"u8);
            int blank = line.IndexOf((byte)' ');
            if (blank > 0
                && Base64.DecodeFromUtf8(line[..blank], secret, out _, out int written) == OperationStatus.Done
                && MeshKey.From(secret[..written]) is { } key)
            {
                return line[(blank + 1)..].SequenceEqual(Encoding.ASCII.GetBytes(owner.ToString())) ? key : null;
            }

            throw new InvalidDataException($"{path} contains no WireGuard key; delete the file, and kcored creates a new key");
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        finally
        {
            CryptographicOperations.ZeroMemory(text);
            CryptographicOperations.ZeroMemory(secret);
        }
    }

    /// <summary>Writes the key to disk durably. The public key may be published only afterwards.</summary>
    /// <exception cref="IOException">The file cannot be written. The old file is unchanged.</exception>
    public void Write(MeshKey key)
    {
        byte[] text = new byte[FileBytesMax];
        try
        {
            Base64.EncodeToUtf8(key.Secret.Span, text, out _, out int written);
            written += Encoding.ASCII.GetBytes($" {owner}\n", text.AsSpan(written));
            DurableFile.Write(path, text.AsSpan(0, written), Private);
        }
        finally
        {
            CryptographicOperations.ZeroMemory(text);
        }
    }
}
