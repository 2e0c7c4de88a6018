using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Containers;
using static Kcore.Ctl.Containers.PluginInput;

namespace Kcore.Ctl.Docker;

/// <summary>
/// Gives the NICs of containers the names of their containers, so that other guests find them. Docker does not tell plugins these names, and does not
/// answer while it waits for a plugin. So a thread of its own asks Docker after the start of each container.
/// </summary>
internal sealed class ContainerNames
{
    private readonly DockerApi _docker;
    private readonly ContainerNics _nics;
    private readonly EndpointStore _endpoints;
    private readonly BackgroundWork _work;

    /// <param name="stopping">Cancelled when the program ends.</param>
    public ContainerNames(DockerApi docker, ContainerNics nics, EndpointStore endpoints, CancellationToken stopping)
    {
        (_docker, _nics, _endpoints) = (docker, nics, endpoints);

        // At boot, Docker answers only when all containers have started.
        _work = new BackgroundWork(IsNeeded, NameAll, stopping);
    }

    /// <summary>Asks Docker soon, unless no endpoint needs a name.</summary>
    public void Look() => _work.Start();

    /// <inheritdoc cref="BackgroundWork.Join"/>
    public void Join() => _work.Join();

    private bool IsNeeded() => _endpoints.All.Any(e => e.NeedsName);

    /// <summary>A list of 200 containers costs Docker 20 ms and delays the start. So look at the newest container first, which is usually the one that starts.</summary>
    private void NameAll()
    {
        NameListed("/containers/json?limit=1");
        if (IsNeeded())
        {
            NameListed("/containers/json");
        }
    }

    private void NameListed(string list)
    {
        foreach (JsonNode? container in _docker.Ask(list) as JsonArray ?? [])
        {
            // Lists show the endpoints of a new container only after its start. A request for the container itself waits for the start.
            if (TextOf(Member(container, "Id")) is { } id && (TextOf(Member(container, "State")) == "created" || Networks(container).Any(n => Needing(n) is not null)))
            {
                Name(id, _docker.Ask($"/containers/{id}/json"));
            }
        }
    }

    private void Name(string id, JsonNode? container)
    {
        foreach (JsonNode? network in Networks(container))
        {
            if (Needing(network) is { } endpoint && TextOf(Member(container, "Name")) is { } name)
            {
                try
                {
                    _nics.Attach(
                        new AttachNicRequest
                        {
                            Name = name.TrimStart('/'),
                            Network = endpoint.Network,
                            Device = endpoint.Device,
                            Owner = endpoint.Owner,
                            ReuseAfterSeconds = ContainerNics.ReuseAfterSeconds(null),
                        },
                        id,
                        TextsOf(Member(network, "Aliases")));
                    _endpoints.Change(endpoint, e => e with { NeedsName = false });
                }
                catch (ProblemException)
                {
                    // kcored is starting, or this host is drained.
                }
            }
        }
    }

    private DockerEndpoint? Needing(JsonNode? network) =>
        TextOf(Member(network, "EndpointID")) is { } id && _endpoints.Of(id) is { NeedsName: true } endpoint ? endpoint : null;

    private static IEnumerable<JsonNode?> Networks(JsonNode? container) =>
        (Member(Member(container, "NetworkSettings"), "Networks") as JsonObject ?? []).Select(n => n.Value);
}
