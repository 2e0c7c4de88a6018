namespace Kcore.Ctl.Client;

/// <summary>The daemon that <c>KCORE_HOST</c> names.</summary>
internal interface IRemoteDaemon : IDisposable
{
    /// <summary>A local Unix socket that leads to the daemon until the object is disposed. Only this user can open it.</summary>
    string Socket { get; }
}
