using System.Net.Http.Headers;

namespace Kcore.Client;

/// <summary>The place of a daemon. Endpoints differ only in how they connect.</summary>
public abstract class ApiEndpoint
{
    /// <summary>Opens a new connection.</summary>
    /// <exception cref="ProblemException">The daemon cannot be reached or is not trusted.</exception>
    public abstract ApiStream Connect(CancellationToken token);

    /// <summary>Adds the name of the host and the credential to a request.</summary>
    public abstract void Address(HttpRequestHeaders headers);

    /// <summary>Creates the error for a daemon that accepted the connection but did not answer, or closed the connection too early.</summary>
    public abstract ProblemException Lost(string what, params string[] details);
}
