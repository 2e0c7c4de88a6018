namespace Kcore.Daemon.Vms.Files;

/// <summary>The file of a data disk, or of a kept one.</summary>
/// <param name="Storage">As <see cref="Records.VmDisk.Storage"/>.</param>
internal sealed record DiskFile(string Name, string? Storage, string Path);
