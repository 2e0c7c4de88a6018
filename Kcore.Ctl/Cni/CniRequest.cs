using System.Collections.Frozen;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Ctl.Containers;
using static Kcore.Ctl.Containers.PluginInput;

namespace Kcore.Ctl.Cni;

/// <summary>One call of the plugin: the environment and the configuration, as the CNI specification defines them.</summary>
internal sealed class CniRequest
{
    public const string CommandVariable = "CNI_COMMAND";
    public const string PathVariable = "CNI_PATH";

    private static readonly string[] _versions = ["0.3.1", "0.4.0", "1.0.0", "1.1.0"];

    private readonly Func<string, string?> _variable;
    private readonly FrozenDictionary<string, string> _arguments;

    /// <exception cref="CniError">The configuration cannot be read, or its version is not supported.</exception>
    public CniRequest(Func<string, string?> variable, Stream input)
    {
        _variable = variable;
        _arguments = (variable("CNI_ARGS") ?? "").Split(';')
            .Select(pair => pair.Split('=', 2))
            .Where(pair => pair.Length == 2)
            .DistinctBy(pair => pair[0], StringComparer.Ordinal)
            .ToFrozenDictionary(pair => pair[0], pair => pair[1], StringComparer.Ordinal);
        Command = variable(CommandVariable)
            ?? throw new CniError(
                CniError.InvalidEnvironment, "CNI_COMMAND is missing", "container runtimes call this program; see docs/guide/containers.md of Kcore");
        Configuration = Read(input);
        Version = Text("cniVersion") ?? "0.2.0";
        if (Command != "VERSION" && !_versions.Contains(Version))
        {
            throw new CniError(CniError.IncompatibleVersion, $"CNI version {Version} is not supported", $"supported: {string.Join(", ", _versions)}");
        }
    }

    public static JsonArray Versions => [.. _versions.Select(v => (JsonNode)v)];

    public string Command { get; }

    public JsonObject Configuration { get; }

    public string Version { get; }

    public bool IsFirstGeneration => Version.StartsWith("0.", StringComparison.Ordinal);

    /// <summary>Name of the configuration. It distinguishes attachments of a container to several networks.</summary>
    public string Name => Text("name") ?? throw new CniError(CniError.InvalidConfiguration, "the configuration has no name");

    /// <summary>The network of Kcore.</summary>
    public string Network => Text("network") ?? Name;

    public string Container => Variable("CNI_CONTAINERID");

    public string Interface => Variable("CNI_IFNAME");

    public string Namespace => Variable("CNI_NETNS");

    /// <summary>The directories in which the standard plugins can be.</summary>
    public string PluginPath => StandardPlugins.PathOf(_variable(PathVariable));

    /// <summary>Label of the NIC, by which the plugin finds it again.</summary>
    public string Owner => OwnerOf(Container, Interface);

    /// <summary>Beginning of the labels of all NICs that this configuration has attached.</summary>
    public string OwnerPrefix => $"cni/{Name}/";

    /// <summary>The name that the user gave to the container or pod. Null if the runtime does not pass it on.</summary>
    public string? ContainerName => _arguments.GetValueOrDefault("K8S_POD_NAME");

    /// <summary>The requested address without its prefix length.</summary>
    public string? Address =>
        (TextsOf(Configuration["runtimeConfig"]?["ips"]).FirstOrDefault() ?? TextsOf(Configuration["args"]?["cni"]?["ips"]).FirstOrDefault() ?? _arguments.GetValueOrDefault("IP"))?.Split('/')[0];

    /// <summary>Further names of the container in this network.</summary>
    public IEnumerable<string> Aliases => TextsOf(Configuration["runtimeConfig"]?["aliases"]?[Name]);

    public string? Mac => TextOf(Configuration["runtimeConfig"]?["mac"]) ?? TextOf(Configuration["args"]?["cni"]?["mac"]) ?? _arguments.GetValueOrDefault("MAC");

    public int ReuseAfterSeconds
    {
        get
        {
            try
            {
                return ContainerNics.ReuseAfterSeconds(Text("reuseAfter"));
            }
            catch (ProblemException failure)
            {
                throw new CniError(CniError.InvalidConfiguration, $"reuseAfter: {failure.Problem.Message}", $"{failure.Problem.Remedy}");
            }
        }
    }

    public JsonObject? PreviousResult => Configuration["prevResult"] as JsonObject;

    public string OwnerOf(string container, string ifname) => $"{OwnerPrefix}{container}/{ifname}";

    /// <summary>The labels of the attachments that a garbage collection keeps. Runtimes that are written in Go send null for an empty list.</summary>
    public IEnumerable<string> ValidOwners => !Configuration.TryGetPropertyValue("cni.dev/valid-attachments", out JsonNode? valid) || valid is not (null or JsonArray)
        ? throw new CniError(CniError.InvalidConfiguration, "cni.dev/valid-attachments is missing")
        : (valid as JsonArray ?? []).OfType<JsonObject>().Select(a => OwnerOf(TextOf(a["containerID"]) ?? "", TextOf(a["ifname"]) ?? ""));

    private static JsonObject Read(Stream input)
    {
        try
        {
            return PluginInput.Read(input);
        }
        catch (ProblemException failure)
        {
            throw new CniError(CniError.UnreadableInput, failure.Problem.Message, string.Join("; ", failure.Problem.Details));
        }
    }

    private string Variable(string name) =>
        _variable(name) is { Length: > 0 } value ? value : throw new CniError(CniError.InvalidEnvironment, $"{name} is missing");

    private string? Text(string member) => TextOf(Configuration[member]);
}
