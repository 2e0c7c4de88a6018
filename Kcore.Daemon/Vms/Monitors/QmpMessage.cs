using System.Text.Json;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>A message from QEMU (docs/interop/qmp-spec). Members that Kcore does not use are omitted.</summary>
internal abstract record QmpMessage
{
    private QmpMessage()
    {
    }

    /// <summary>The first message on a connection.</summary>
    public sealed record Greeting(int Major, int Minor, int Micro) : QmpMessage;

    /// <param name="Id">Id of the command that this message answers. Null from agents of older guests.</param>
    public sealed record Return(long? Id, JsonElement Value) : QmpMessage;

    /// <param name="Id">Id of the command; null if QEMU could not parse it.</param>
    public sealed record Error(long? Id, string Description) : QmpMessage;

    public sealed record Event(string Name, JsonElement Data) : QmpMessage;

    /// <exception cref="InvalidDataException">The line is not a QMP message.</exception>
    public static QmpMessage Parse(ReadOnlySpan<byte> line)
    {
        try
        {
            var reader = new Utf8JsonReader(line);
            JsonElement message = JsonElement.ParseValue(ref reader);
            return message.ValueKind == JsonValueKind.Object && Read(message) is { } read ? read : throw new InvalidDataException("unknown QMP message");
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            // The exceptions other than JsonException mean: a member is missing, has the wrong type, or is a number out of range.
            throw new InvalidDataException($"invalid QMP message: {e.Message}", e);
        }
    }

    private static QmpMessage? Read(JsonElement message)
    {
        if (message.TryGetProperty("return", out JsonElement value))
        {
            return new Return(IdOf(message), value);
        }

        if (message.TryGetProperty("error", out JsonElement error))
        {
            return new Error(IdOf(message), error.GetProperty("desc").GetString() ?? "");
        }

        if (message.TryGetProperty("event", out JsonElement name))
        {
            return new Event(name.GetString() ?? "", message.TryGetProperty("data", out JsonElement data) ? data : default);
        }

        if (message.TryGetProperty("QMP", out JsonElement greeting))
        {
            JsonElement version = greeting.GetProperty("version").GetProperty("qemu");
            return new Greeting(version.GetProperty("major").GetUInt16(), version.GetProperty("minor").GetUInt16(), version.GetProperty("micro").GetUInt16());
        }

        return null;
    }

    private static long? IdOf(JsonElement message) => message.TryGetProperty("id", out JsonElement id) ? id.GetInt64() : null;
}
