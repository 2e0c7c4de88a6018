using System.Text.Json.Nodes;
using Kcore.Client;
using static Kcore.Ctl.Containers.PluginInput;

namespace Kcore.Ctl.Docker;

/// <summary>
/// Starts the containers that Docker could not start because kcored did not answer. At boot, Docker tries this only once, and does not wait for kcored. Containers without a
/// restart policy are left to the user, who has seen the error.
/// </summary>
internal sealed class MissedStarts
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(1);

    /// <summary>Parts of the errors of a start without kcored. The second one is that of a kcored that ended during the start.</summary>
    private static readonly string[] Signs = [SocketEndpoint.StatusCommand().Command, ProblemException.WentAway().Problem.Message];

    private readonly KcoreClient _kcored;
    private readonly DockerApi _docker;
    private readonly BackgroundWork _work;
    private volatile bool _isMissed;

    /// <param name="stopping">Cancelled when the program ends.</param>
    public MissedStarts(KcoreClient kcored, DockerApi docker, CancellationToken stopping)
    {
        (_kcored, _docker) = (kcored.Within(Timeout), docker);
        _work = new BackgroundWork(() => _isMissed, StartAll, stopping);
    }

    /// <summary>A container did not start, because kcored did not answer.</summary>
    public void Add()
    {
        _isMissed = true;
        _work.Start();
    }

    /// <inheritdoc cref="BackgroundWork.Join"/>
    public void Join() => _work.Join();

    private void StartAll()
    {
        try
        {
            _ = _kcored.ListNetworks();
        }
        catch (ProblemException)
        {
            return;
        }

        if (_docker.Ask("/containers/json?all=1") is JsonArray containers)
        {
            // Before the starts, because they can fail for the same reason.
            _isMissed = false;
            foreach (string id in containers.Where(c => TextOf(Member(c, "State")) is "created" or "exited").Select(c => TextOf(Member(c, "Id"))).OfType<string>())
            {
                if (IsMissed(_docker.Ask($"/containers/{id}/json")))
                {
                    _docker.Start(id);
                }
            }
        }
    }

    /// <summary>The state of a container contains the error of its last start.</summary>
    private static bool IsMissed(JsonNode? container) =>
        TextOf(Member(Member(Member(container, "HostConfig"), "RestartPolicy"), "Name")) is { } policy && policy != "no"
        && TextOf(Member(Member(container, "State"), "Error")) is { } error && Signs.Any(s => error.Contains(s, StringComparison.Ordinal));
}
