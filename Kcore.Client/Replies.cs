using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>Deserialises the replies of the daemon.</summary>
/// <remarks>
/// Unknown members in a reply are ignored, because a newer daemon may send members that this client does not know. In requests, the daemon rejects
/// unknown members, so that a typo does not silently drop a setting.
/// </remarks>
public static class Replies
{
    public static ApiJson Json { get; } = new(new JsonSerializerOptions
    {
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Skip,
        RespectNullableAnnotations = true,
    });

    public static T Read<T>(byte[] body, JsonTypeInfo<T> type)
    {
        try
        {
            return JsonSerializer.Deserialize(body, type)
                ?? throw ProblemException.BadReply("kcored answered null where an object was expected");
        }
        catch (JsonException e)
        {
            throw ProblemException.BadReply("kcored's answer is not the JSON that was expected", e.Message);
        }
    }

    public static ImmutableArray<T> ReadList<T>(byte[] body, JsonTypeInfo<ImmutableArray<T>> type)
        where T : class
    {
        ImmutableArray<T> list = Read(body, type).OrEmpty();
        return list.Any(item => item is null)
            ? throw ProblemException.BadReply("kcored's answer is not the JSON that was expected", "a list contains null")
            : list;
    }

    /// <summary>Replaces a missing list by an empty one. The deserialiser leaves a missing list as the default array, on which every call fails.</summary>
    public static ImmutableArray<T> OrEmpty<T>(this ImmutableArray<T> array) => array.IsDefault ? [] : array;
}
