using System.Collections.Frozen;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>Replaces the ids of nodes in events with their names. Asks the daemon at the first id.</summary>
internal sealed class NodeNames(KcoreClient client)
{
    private const int IdLength = 32, ShortLength = 8;

    private FrozenDictionary<string, string>? _names;

    public EventInfo In(EventInfo e)
    {
        if (e.Node is not { Length: IdLength } id || !id.All(char.IsAsciiHexDigitLower))
        {
            return e;
        }

        _names ??= Read();
        return _names.TryGetValue(id, out string? name)
            ? e with { Node = name, Message = e.Message.Replace($"node {id[..ShortLength]} ", $"node {name} ", StringComparison.Ordinal) }
            : e;
    }

    private FrozenDictionary<string, string> Read()
    {
        try
        {
            return client.ListNodes().Value.DistinctBy(n => n.Id).ToFrozenDictionary(n => n.Id, n => n.Name, StringComparer.Ordinal);
        }
        catch (ProblemException)
        {
            // The ids are shown instead.
            return FrozenDictionary<string, string>.Empty;
        }
    }
}
