using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The key file cannot be used. The message tells the operator why.</summary>
internal sealed class ClusterKeyFileException(string message) : Exception(message);

/// <summary>
/// Reads and writes the file with the cluster keys (<c>/etc/kcore/cluster.key</c>). Before the first rotation, it has one line with 32 bytes as 64
/// hexadecimal digits or in base64. <c>openssl rand -hex 32</c> and <c>openssl rand -base64 32</c> both create a valid file. Afterwards it has one
/// line for each key, oldest first. The fields are state, generation, 64 hexadecimal digits, overlap in seconds, and the time of activation in
/// seconds since 1970 or a dash. A key that follows a removal has a sixth field, <c>NODE:CLUSTER:EPOCH</c> (<see cref="RemovalMark"/>).
/// Lines that begin with # are ignored. The mode is 0600. A file that group or others can access is refused, because
/// its keys may be known to them.
/// </summary>
internal static class ClusterKeyFile
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private const UnixFileMode Foreign =
        UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.GroupExecute |
        UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    // Enough for four lines of about 180 bytes and some comments.
    private const int MaxFileBytes = 2048;

    private const string Heading = "# Kcore cluster keys, oldest first: state, generation, key, overlap in seconds, active since. See: kctl cluster keys";

    /// <summary>Reads the keys. Returns null if the file does not exist.</summary>
    /// <exception cref="ClusterKeyFileException">Other users can access the file, or its content is invalid.</exception>
    public static RingContent? Read(string path)
    {
        try
        {
            using var handle = File.OpenHandle(path);

            // Check the open file instead of the path, because the path could refer to another file by now.
            UnixFileMode mode = File.GetUnixFileMode(handle);
            if ((mode & Foreign) != UnixFileMode.None)
            {
                throw new ClusterKeyFileException(
                    $"{path} may be read or changed by others (mode {Convert.ToString((int)mode, 8)}); " +
                    $"make it private with: chmod 600 {path}. If others use this machine, replace the key.");
            }

            Span<byte> buffer = stackalloc byte[MaxFileBytes + 1];
            int length = ReadAll(handle, buffer);
            try
            {
                return Parse(path, buffer[..length]);
            }
            finally
            {
                CryptographicOperations.ZeroMemory(buffer);
            }
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Creates a new key and stores it. The file must not exist.</summary>
    /// <exception cref="IOException">The file exists or cannot be written.</exception>
    public static RingContent Create(string path)
    {
        RingContent ring = RingContent.Of(NewSecret());
        Store(path, ring, overwrite: false);
        return ring;
    }

    /// <summary>Replaces the whole file, after a step of a key rotation or a join with a token.</summary>
    /// <exception cref="IOException">The file cannot be written. The old file is unchanged.</exception>
    public static void Write(string path, RingContent ring) => Store(path, ring, overwrite: true);

    /// <summary>Returns a new secret of 32 random bytes.</summary>
    public static ClusterSecret NewSecret()
    {
        Span<byte> bytes = stackalloc byte[ClusterSecret.Size];
        RandomNumberGenerator.Fill(bytes);
        var secret = new ClusterSecret(bytes);
        CryptographicOperations.ZeroMemory(bytes);
        return secret;
    }

    private static RingContent Parse(string path, ReadOnlySpan<byte> content)
    {
        // Editors of Windows write a byte-order mark.
        ReadOnlySpan<byte> text = (content.StartsWith("\ufeff"u8) ? content["\ufeff"u8.Length..] : content).Trim(" \t\r\n"u8);
        if (content.Length > MaxFileBytes || text.IsEmpty)
        {
            throw Malformed(path);
        }

        List<RingKey> keys = [];
        ClusterSecret? simple = null;
        List<uint> active = [];
        foreach (Range range in text.Split((byte)'\n'))
        {
            ReadOnlySpan<byte> line = text[range].Trim(" \t\r"u8);
            if (line.IsEmpty || line[0] == '#')
            {
                continue;
            }

            if (line.IndexOfAny(" \t"u8) < 0)
            {
                simple = simple is null && ReadSecret(line) is { } secret ? secret : throw Malformed(path);
                continue;
            }

            (RingKey key, bool isActive) = ReadLine(line) ?? throw Malformed(path);
            keys.Add(key);
            if (isActive)
            {
                active.Add(key.Secret.KeyId);
            }
        }

        if (simple is not null && keys.Count == 0)
        {
            return RingContent.Of(simple);
        }

        return simple is null && keys.Count is > 0 and <= KeyRing.MaxSecrets && active.Count == 1 && keys.DistinctBy(k => k.Secret.KeyId).Count() == keys.Count
            ? new RingContent([.. keys.OrderBy(k => k.Name)], active[0])
            : throw Malformed(path);
    }

    /// <summary>Returns null if the line has another format.</summary>
    private static (RingKey Key, bool IsActive)? ReadLine(ReadOnlySpan<byte> line)
    {
        Span<Range> fields = stackalloc Range[6];
        int count = 0;
        foreach (Range field in line.Split((byte)' '))
        {
            if (line[field].IsEmpty)
            {
                continue;
            }

            if (count == fields.Length)
            {
                return null;
            }

            fields[count++] = field;
        }

        DateTimeOffset? since = null;
        RemovalMark? after = count == 6 ? ReadMark(Encoding.ASCII.GetString(line[fields[5]])) : null;
        if ((count != 5 && after is null)
            || !(line[fields[0]].SequenceEqual("staged"u8) || line[fields[0]].SequenceEqual("active"u8) || line[fields[0]].SequenceEqual("retiring"u8))
            || !uint.TryParse(line[fields[1]], NumberStyles.None, CultureInfo.InvariantCulture, out uint generation) || generation > KeyName.MaxGeneration
            || !uint.TryParse(line[fields[3]], NumberStyles.None, CultureInfo.InvariantCulture, out uint overlap)
            || (!line[fields[4]].SequenceEqual("-"u8) && !TryReadTime(line[fields[4]], out since))
            || ReadSecret(line[fields[2]]) is not { } secret)
        {
            return null;
        }

        var key = new RingKey(generation, secret, TimeSpan.FromSeconds(overlap), since) { After = after };
        return (key, line[fields[0]].SequenceEqual("active"u8));
    }

    private static RemovalMark? ReadMark(string text) =>
        text.Split(':') is [var node, var cluster, var epoch]
        && UInt128.TryParse(node, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 removed)
        && UInt128.TryParse(cluster, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 id)
        && uint.TryParse(epoch, NumberStyles.None, CultureInfo.InvariantCulture, out uint number)
            ? new RemovalMark(new NodeId(removed), new ClusterRef(id, number))
            : null;

    private static bool TryReadTime(ReadOnlySpan<byte> text, out DateTimeOffset? time)
    {
        time = null;
        if (!uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out uint seconds))
        {
            return false;
        }

        time = DateTimeOffset.FromUnixTimeSeconds(seconds);
        return true;
    }

    private static ClusterSecret? ReadSecret(ReadOnlySpan<byte> text)
    {
        Span<byte> bytes = stackalloc byte[ClusterSecret.Size + 1];
        try
        {
            // The length determines the format, because 32 bytes are 64 hexadecimal digits or 44 base64 characters.
            bool parsed = text.Length == ClusterSecret.Size * 2
                ? Convert.FromHexString(text, bytes, out _, out int written) == System.Buffers.OperationStatus.Done
                : System.Buffers.Text.Base64.DecodeFromUtf8(text, bytes, out _, out written)
                    == System.Buffers.OperationStatus.Done;
            return parsed && written == ClusterSecret.Size ? new ClusterSecret(bytes[..ClusterSecret.Size]) : null;
        }
        finally
        {
            CryptographicOperations.ZeroMemory(bytes);
        }
    }

    private static ClusterKeyFileException Malformed(string path) => new(
        $"{path} does not hold a cluster key: one line with 64 hexadecimal digits, or 32 bytes in base64, is expected " +
        "(made for example by: openssl rand -hex 32), or a file that kcored wrote, unchanged.");

    /// <summary>Keeps the simple format until the first rotation, so that operators can create and compare the file themselves.</summary>
    private static byte[] Print(RingContent ring)
    {
        if (ring.Keys is [{ Generation: 0 } only])
        {
            return Encoding.ASCII.GetBytes(Hex(only) + "\n");
        }

        var text = new StringBuilder(Heading, MaxFileBytes).Append('\n');
        foreach (RingKey key in ring.Keys)
        {
            string state = key.Secret.KeyId == ring.Active ? "active" : key.Name < ring.ActiveKey.Name ? "retiring" : "staged";
            text.Append(CultureInfo.InvariantCulture, $"{state} {key.Generation} {Hex(key)} {(long)key.Overlap.TotalSeconds} ")
                .Append(key.ActiveSince is { } since ? since.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture) : "-")
                .Append(key.After is { } after ? $" {after.Node.Value:x32}:{after.Cluster.Id:x32}:{after.Cluster.Epoch}" : "")
                .Append('\n');
        }

        return Encoding.ASCII.GetBytes(text.ToString());
    }

    private static string Hex(RingKey key)
    {
        Span<byte> bytes = stackalloc byte[ClusterSecret.Size];
        key.Secret.CopyTo(bytes);
        try
        {
            return Convert.ToHexStringLower(bytes);
        }
        finally
        {
            CryptographicOperations.ZeroMemory(bytes);
        }
    }

    private static int ReadAll(Microsoft.Win32.SafeHandles.SafeFileHandle handle, Span<byte> buffer)
    {
        int length = 0;
        while (length < buffer.Length && RandomAccess.Read(handle, buffer[length..], length) is > 0 and int read)
        {
            length += read;
        }

        return length;
    }

    /// <summary>
    /// Writes and syncs a temporary file, renames it and syncs the directory. After a crash, either the old or the new file exists.
    /// </summary>
    private static void Store(string path, RingContent ring, bool overwrite)
    {
        string full = Path.GetFullPath(path);
        string directory = Path.GetDirectoryName(full)!;
        string temporary = $"{full}.{Guid.NewGuid():N}";
        byte[] content = Print(ring);
        try
        {
            using (var stream = new FileStream(temporary, new FileStreamOptions
            {
                Mode = FileMode.CreateNew,
                Access = FileAccess.Write,
                UnixCreateMode = Private,
                BufferSize = 0,
            }))
            {
                stream.Write(content);
                FileSync.Flush(stream);
            }

            File.Move(temporary, full, overwrite);
            DirectorySync.Flush(directory);
        }
        finally
        {
            File.Delete(temporary);
            CryptographicOperations.ZeroMemory(content);
        }
    }
}
