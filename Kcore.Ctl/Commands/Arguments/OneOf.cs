using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>Selects objects of a list that the daemon has sent. They keep the members that this version of kctl does not know.</summary>
internal static class OneOf
{
    /// <summary>Returns a shorter or reordered list.</summary>
    /// <param name="choose">Returns some of the objects that it receives.</param>
    public static Reply<ImmutableArray<T>> Choose<T>(
        Reply<ImmutableArray<T>> list, JsonTypeInfo<ImmutableArray<T>> type, Func<IEnumerable<T>, IEnumerable<T>> choose)
        where T : class
    {
        Dictionary<T, string> texts = new(list.Value.Zip(TextsOf(list), KeyValuePair.Create), ReferenceEqualityComparer.Instance);
        return Reply.OfList(Encoding.UTF8.GetBytes($"[{string.Join(',', choose(list.Value).Select(o => texts[o]))}]"), type);
    }

    /// <summary>Returns the element with this name.</summary>
    /// <param name="kind">For messages: network, node or NIC.</param>
    /// <param name="next">The command that lists all objects.</param>
    /// <param name="nameOf">Returns the names by which an object can be found.</param>
    public static Reply<T> Find<T>(
        Reply<ImmutableArray<T>> list, JsonTypeInfo<T> type, string kind, Remedy next, string name, Func<T, string[]> nameOf)
    {
        Reply<T>[] found = [.. Each(list, type).Where(e => nameOf(e.Value).Contains(name, StringComparer.Ordinal))];
        return found switch
        {
            [var one] => one,
            [] => throw new CommandFailure(new Problem(ErrorCode.NotFound, $"{kind} '{name}' does not exist", [], next)),
            _ => throw CommandFailure.Invalid(
                $"{found.Length} networks have a {kind} '{name}'", found[0].Value is NicInfo nic ? Remedy.ListNicsOn(nic.Network) : next),
        };
    }

    public static ImmutableArray<Reply<T>> Each<T>(Reply<ImmutableArray<T>> list, JsonTypeInfo<T> type) =>
        [.. TextsOf(list).Select(text => Reply.Of(Encoding.UTF8.GetBytes(text), type))];

    private static string[] TextsOf<T>(Reply<ImmutableArray<T>> list)
    {
        if (list.Value.IsEmpty)
        {
            return [];
        }

        using JsonDocument document = JsonText.Parse(list.Json);
        return [.. document.RootElement.EnumerateArray().Select(e => e.GetRawText())];
    }
}
