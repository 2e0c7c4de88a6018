using System.Net;

namespace Kcore.Daemon.Hosting;

/// <summary>Adds the <see cref="NoProxyList"/> to a proxy. .NET itself matches only equal names, and domains with a leading dot.</summary>
internal sealed class EnvironmentProxy(IWebProxy proxy, string noProxy) : IWebProxy
{
    public ICredentials? Credentials
    {
        get => proxy.Credentials;
        set => proxy.Credentials = value;
    }

    /// <summary>Returns the proxy that the variables of this process name.</summary>
    public static EnvironmentProxy OfProcess()
    {
        string? noProxy = Environment.GetEnvironmentVariable("no_proxy");
        if (string.IsNullOrEmpty(noProxy))
        {
            noProxy = Environment.GetEnvironmentVariable("NO_PROXY");
        }

        return new EnvironmentProxy(HttpClient.DefaultProxy, noProxy ?? "");
    }

    public Uri? GetProxy(Uri destination) => IsBypassed(destination) ? null : proxy.GetProxy(destination);

    public bool IsBypassed(Uri host) => proxy.IsBypassed(host) || NoProxyList.Matches(noProxy, host.IdnHost);
}
