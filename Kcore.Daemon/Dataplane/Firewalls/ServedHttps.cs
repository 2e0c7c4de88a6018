namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>
/// The port at which the web process of this node listens. The firewall follows this instead of the setting of the cluster, because
/// another program of the host may have that port.
/// </summary>
/// <param name="IsKnown">False while the daemon starts.</param>
/// <param name="Port">Null if no web process listens.</param>
internal sealed record ServedHttps(bool IsKnown, int? Port);
