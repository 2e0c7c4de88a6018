namespace Kcore.Daemon.Vms.Records;

/// <summary>The user of the process that connected to the API socket (SO_PEERCRED, unix(7)).</summary>
internal sealed record PathCaller(uint UserId, uint GroupId);
