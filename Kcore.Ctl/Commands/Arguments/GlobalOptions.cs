using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>Options that every command accepts.</summary>
internal sealed class GlobalOptions : IDisposable
{
    public const string SocketFlag = "--socket", JsonFlag = "--json";

    private RemoteHost? _remote;

    private readonly Option<string> _socket = new(SocketFlag)
    {
        Description = $"Unix socket of kcored (default: $KCORE_SOCKET or {Routes.DefaultSocket})",
        HelpName = "PATH",
        Recursive = true,
    };

    private readonly Option<string> _output = new("--output", "-o")
    {
        Description = "table, wide, json, yaml or name",
        HelpName = "FORMAT",
        Recursive = true,
    };

    private readonly Option<bool> _json = new(JsonFlag)
    {
        Description = "the same as -o json",
        Arity = ArgumentArity.Zero,
        Recursive = true,
    };

    /// <summary>Returns how many words at the beginning of a command line are these options and their values.</summary>
    public static int CountLeading(ImmutableArray<string> words) => words switch
    {
        [SocketFlag or "--output" or "-o", _, .. var rest] => 2 + CountLeading(rest),
        [var word, .. var rest] when word.Split('=')[0] is SocketFlag or JsonFlag or "--output" or "-o" => 1 + CountLeading(rest),
        _ => 0,
    };

    public void AddTo(RootCommand root)
    {
        root.Add(_socket);
        root.Add(_output);
        root.Add(_json);
    }

    /// <exception cref="ProblemException">KCORE_HOST names another host, and kctl cannot connect to it.</exception>
    public ApiEndpoint Endpoint(ParseResult parsed, Surroundings surroundings) =>
        parsed.GetValue(_socket) is { Length: > 0 } flag ? new SocketEndpoint(flag)
        : surroundings.Variable("KCORE_SOCKET") is { Length: > 0 } fromEnvironment ? new SocketEndpoint(fromEnvironment)
        : surroundings.Variable(RemoteHost.Variable) is not { Length: > 0 } host ? new SocketEndpoint(Routes.DefaultSocket)
        : HttpsEndpoint.IsAddress(host) ? new HttpsEndpoint(host, surroundings.Variable("KCORE_TOKEN"), surroundings.Variable("KCORE_PIN"))
        : new SocketEndpoint((_remote ??= new RemoteHost(host, surroundings)).Socket);

    public void Dispose() => _remote?.Dispose();

    public OutputFormat Format(ParseResult parsed) => parsed.GetValue(_output)?.ToLowerInvariant() switch
    {
        null or "json" when HasJsonFlag(parsed) => OutputFormat.Json,
        var other when HasJsonFlag(parsed) =>
            throw CommandFailure.Invalid($"--json and -o {other} exclude each other", parsed.HelpCommand()),
        null or "table" => OutputFormat.Table,
        "wide" => OutputFormat.Wide,
        "json" => OutputFormat.Json,
        "yaml" => OutputFormat.Yaml,
        "name" => OutputFormat.Name,
        var other => throw CommandFailure.Instead($"unknown output format '{other}'", parsed.GetValue(_output)!, "json", "the formats are table, wide, json, yaml and name"),
    };

    /// <summary>Returns the format for errors of an invalid command line. If its <c>-o json</c> is readable, errors are written as JSON.</summary>
    public OutputFormat FormatForErrors(ParseResult parsed)
    {
        bool isReadable = parsed.GetResult(_output) is { Errors: var errors } && !errors.Any();
        bool isJson = isReadable && string.Equals(parsed.GetValue(_output), "json", StringComparison.OrdinalIgnoreCase);
        return isJson || HasJsonFlag(parsed) ? OutputFormat.Json : OutputFormat.Table;
    }

    private bool HasJsonFlag(ParseResult parsed) => parsed.GetResult(_json) is { Implicit: false };
}
