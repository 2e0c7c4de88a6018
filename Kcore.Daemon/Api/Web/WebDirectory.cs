namespace Kcore.Daemon.Api.Web;

/// <summary>Everything that the web process gets from the daemon. The directory exists only while HTTPS is on, and the process cannot change it.</summary>
internal sealed record WebDirectory(string Root)
{
    /// <summary>The socket on which each request needs a token.</summary>
    public string Socket => Path.Combine(Root, "api");

    /// <summary>The chain of certificates and the private key, in PEM format.</summary>
    public string Certificate => Path.Combine(Root, "https.pem");

    /// <summary>The <see cref="PublicUrl"/>. Empty if there is none.</summary>
    public string Url => Path.Combine(Root, "url");

    /// <summary>The output of the process on a host without systemd.</summary>
    public string Log => Path.Combine(Root, "log");

    public static WebDirectory Beside(string daemonSocket) => new(Path.ChangeExtension(Path.GetFullPath(daemonSocket), "web"));
}
