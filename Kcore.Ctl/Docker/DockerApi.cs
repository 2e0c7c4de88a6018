using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;

namespace Kcore.Ctl.Docker;

/// <summary>The requests of the plugin to Docker. Docker does not answer while it starts, because it first starts its containers.</summary>
/// <param name="docker">Leads to Docker's socket.</param>
internal sealed class DockerApi(ApiConnection docker)
{
    private static readonly TimeSpan PingTimeout = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    public bool IsServing
    {
        get
        {
            try
            {
                _ = docker.Exchange(HttpMethod.Get, "/_ping", content: null, PingTimeout);
                return true;
            }
            catch (Exception e) when (e is ProblemException or OperationCanceledException)
            {
                return false;
            }
        }
    }

    /// <returns>Null if Docker does not answer.</returns>
    public JsonNode? Ask(string path)
    {
        try
        {
            return JsonNode.Parse(docker.Exchange(HttpMethod.Get, path, content: null, ReadTimeout));
        }
        catch (Exception e) when (e is ProblemException or JsonException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Starts a container. If that fails, Docker shows the reason as the state of the container.</summary>
    public void Start(string container)
    {
        try
        {
            _ = docker.Exchange(HttpMethod.Post, $"/containers/{container}/start", content: [], StartTimeout);
        }
        catch (Exception e) when (e is ProblemException or OperationCanceledException)
        {
            // The plugin notices if kcored was the reason.
        }
    }
}
