using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Plugin;

/// <summary>The block <c>provider "kcore"</c>, which says how to reach the cluster.</summary>
internal static class Connection
{
    public static Block Schema { get; } = new(
        Setting("socket", $"The Unix socket of kcored. The default is `KCORE_SOCKET`, or `{Routes.DefaultSocket}` if no host is set."),
        Setting("host", "The address of any node or of the cluster, such as `https://node-a:8443`. The default is `KCORE_HOST`."),
        Setting("token", "A token from `kctl create token`. For a host, the default is `KCORE_TOKEN`.").Sensitive(),
        Setting("pin", "The pin of the certificate, which `kctl cluster status` shows. The default is `KCORE_PIN`."));

    /// <summary>The block takes precedence over the environment. Within each of them, the socket takes precedence over the host, as for kctl.</summary>
    /// <exception cref="ProblemException">The settings are malformed or unknown.</exception>
    public static ApiEndpoint EndpointOf(Value config, Func<string, string?> variable)
    {
        if (!config.IsKnown)
        {
            // A fallback to the environment could plan against another cluster than the apply then changes.
            throw ProblemException.Invalid("the settings of the provider kcore must be known during the plan", null, "first apply what they depend on");
        }

        (string? socket, string? host) = (Given(config["socket"].AsText), Given(config["host"].AsText));
        if (socket is null && host is null)
        {
            (socket, host) = (Given(variable("KCORE_SOCKET")), Given(variable("KCORE_HOST")));
        }

        string? token = Given(config["token"].AsText);
        if (socket is not null || host is null)
        {
            return new SocketEndpoint(socket ?? Routes.DefaultSocket, token);
        }

        return HttpsEndpoint.IsAddress(host)
            ? new HttpsEndpoint(host, token ?? variable("KCORE_TOKEN"), Given(config["pin"].AsText) ?? variable("KCORE_PIN"))
            : throw ProblemException.Invalid(
                $"the provider needs a host like https://node-a:8443, not '{host}'", Remedy.ServeHttps, "it does not use ssh");
    }

    private static Field Setting(string name, string description) => new Field(name, new Shape.Text(), description).Kept();

    private static string? Given(string? text) => string.IsNullOrEmpty(text) ? null : text;
}
