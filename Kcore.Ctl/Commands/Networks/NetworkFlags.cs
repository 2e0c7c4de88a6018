using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>The options of a command for the <see cref="NetworkField"/>s.</summary>
internal sealed class NetworkFlags
{
    private readonly OrderedDictionary<string, Option> _options = new(StringComparer.Ordinal);

    private NetworkFlags(bool isChange)
    {
        foreach (NetworkField row in NetworkField.All)
        {
            string? help = isChange ? row.ChangeHelp : row.Help;
            if (row.Flag is null || help is null)
            {
                continue;
            }

            Option option = row.Kind switch
            {
                NetworkFieldKind.Switch => new Option<bool?>(row.Flag),
                NetworkFieldKind.Count => new Option<int?>(row.Flag),
                NetworkFieldKind.Words => new Option<string[]>(row.Flag),
                _ => new Option<string?>(row.Flag),
            };
            option.Description = help;
            option.HelpName = row.Placeholder;
            _options.Add(row.Member, option);
        }
    }

    public IEnumerable<Option> Options => _options.Values;

    public static NetworkFlags ForCreation() => new(isChange: false);

    public static NetworkFlags ForChange() => new(isChange: true);

    /// <summary>A switch that the user has turned off is sent as false, so that the daemon can obey or refuse it.</summary>
    public T AddTo<T>(T request, ParseResult parsed) => NetworkField.With(request, row =>
    {
        // In the request for a new network, enableOutboundNat is also false if nobody has given it. So another member turns NAT off.
        bool turnsNatOff = request is CreateNetworkRequest && row.Member == "noOutboundNat"
            && ValueOf(_options["enableOutboundNat"], parsed)?.GetValue<bool>() == false;
        return turnsNatOff ? JsonValue.Create(true) : ValueOf(_options.GetValueOrDefault(row.Member), parsed);
    });

    private static JsonNode? ValueOf(Option? option, ParseResult parsed) => option switch
    {
        Option<bool?> flag => JsonValue.Create(parsed.GetValue(flag)),
        Option<int?> count => JsonValue.Create(parsed.GetValue(count)),
        Option<string?> word => JsonValue.Create(parsed.GetValue(word)),
        Option<string[]> list when parsed.GetValue(list) is [_, ..] words => new JsonArray([.. words.Select(word => (JsonNode?)word)]),
        _ => null,
    };
}
