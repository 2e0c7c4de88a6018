namespace Kcore.Daemon.Api.Access;

/// <summary>A feature of each connection from the web process. That process is not trusted, so a request has only the rights of its token.</summary>
internal sealed class WebConnection;
