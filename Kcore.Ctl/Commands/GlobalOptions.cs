using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>Options that every command accepts.</summary>
internal sealed class GlobalOptions : IDisposable
{
    public const string SocketFlag = "--socket";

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

    public void AddTo(RootCommand root)
    {
        root.Add(_socket);
        root.Add(_output);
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
        null or "table" => OutputFormat.Table,
        "wide" => OutputFormat.Wide,
        "json" => OutputFormat.Json,
        "yaml" => OutputFormat.Yaml,
        "name" => OutputFormat.Name,
        var other => throw CommandFailure.Instead($"unknown output format '{other}'", parsed.GetValue(_output)!, "json", "the formats are table, wide, json, yaml and name"),
    };

    /// <summary>Returns the format for errors of an invalid command line. If its <c>-o json</c> is readable, errors are written as JSON.</summary>
    public OutputFormat FormatForErrors(ParseResult parsed) =>
        parsed.GetResult(_output) is { Errors: var errors } && !errors.Any() && string.Equals(parsed.GetValue(_output), "json", StringComparison.OrdinalIgnoreCase)
            ? OutputFormat.Json
            : OutputFormat.Table;
}
