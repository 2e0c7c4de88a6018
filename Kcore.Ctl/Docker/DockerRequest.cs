using System.Globalization;
using System.Text;
using Kcore.Ctl.Containers;

namespace Kcore.Ctl.Docker;

/// <summary>Reads the part of HTTP/1.1 (RFC 9112) that dockerd sends to a plugin: a POST whose body has a known length.</summary>
internal static class DockerRequest
{
    private const int HeadMaxBytes = 16 * 1024;

    /// <exception cref="InvalidDataException">The request has another form, or is too large.</exception>
    /// <exception cref="IOException">The connection ended too early.</exception>
    public static (string Path, byte[] Body) Read(Stream connection)
    {
        string[] head = ReadHead(connection).Split("\r\n");
        string? ValueOf(string name) => head.Skip(1).FirstOrDefault(h => h.StartsWith(name, StringComparison.OrdinalIgnoreCase))?[name.Length..].Trim();
        if (head[0].Split(' ') is not ["POST", var path, "HTTP/1.1"]
            || ValueOf("Transfer-Encoding:") is not null
            || !int.TryParse(ValueOf("Content-Length:") ?? "0", NumberStyles.None, CultureInfo.InvariantCulture, out int length))
        {
            throw new InvalidDataException("The request is not a POST of HTTP/1.1 with a length.");
        }

        // One byte above the limit lets PluginInput report a body that is too large.
        byte[] body = new byte[Math.Min(length, PluginInput.MaxBytes + 1)];
        connection.ReadExactly(body);
        return (path, body);
    }

    private static string ReadHead(Stream connection)
    {
        byte[] head = new byte[HeadMaxBytes];
        for (int length = 1; length <= head.Length; length++)
        {
            connection.ReadExactly(head.AsSpan(length - 1, 1));
            if (head.AsSpan(0, length).EndsWith("\r\n\r\n"u8))
            {
                return Encoding.Latin1.GetString(head, 0, length);
            }
        }

        throw new InvalidDataException("The head of the request has no end.");
    }
}
