using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kcore.Client;

/// <summary>An answer of the daemon. It keeps the JSON, which also has the members that only a newer daemon knows.</summary>
public sealed class Reply<T>
{
    private readonly Func<byte[], T> _read;
    private StrongBox<T>? _value;

    internal Reply(byte[] json, Func<byte[], T> read) => (Json, _read) = (json, read);

    public byte[] Json { get; }

    /// <exception cref="ProblemException">The JSON does not have the expected form.</exception>
    public T Value => (_value ??= new StrongBox<T>(_read(Json))).Value!;
}

/// <summary>Creates a <see cref="Reply{T}"/>. The types come from <see cref="Replies.Json"/>.</summary>
public static class Reply
{
    public static Reply<T> Of<T>(byte[] json, JsonTypeInfo<T> type) => new(json, body => Replies.Read(body, type));

    public static Reply<ImmutableArray<T>> OfList<T>(byte[] json, JsonTypeInfo<ImmutableArray<T>> type)
        where T : class => new(json, body => Replies.ReadList(body, type));

    /// <summary>For a result that the client has composed itself.</summary>
    public static Reply<T> From<T>(T value, JsonTypeInfo<T> type) => new(JsonSerializer.SerializeToUtf8Bytes(value, type), _ => value);

    /// <summary>Returns a member of an answer.</summary>
    public static Reply<TMember> Member<T, TMember>(this Reply<T> reply, string name, JsonTypeInfo<TMember> type)
    {
        _ = reply.Value;
        using var document = JsonDocument.Parse(reply.Json);
        return Of(System.Text.Encoding.UTF8.GetBytes(document.RootElement.GetProperty(name).GetRawText()), type);
    }
}
