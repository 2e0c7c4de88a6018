namespace Kcore.Daemon.Vms.Replication;

/// <summary>
/// Connections between the two nodes of a guest that moves while it runs. For the disk and the memory, each hypervisor uses a Unix socket with this name, and the daemons
/// connect the two sockets by a TLS stream.
/// </summary>
/// <param name="Stream">What is written arrives at the other node.</param>
/// <param name="Connection">Disposing it ends the connection.</param>
internal sealed record PeerConnection(Stream Stream, IAsyncDisposable Connection) : IAsyncDisposable
{
    /// <summary>The protocol in the HTTP header Upgrade.</summary>
    public const string Protocol = "kcore-guest";

    /// <summary>The writes to the disk (NBD).</summary>
    public const string Disk = "disk";

    /// <summary>Precedes the name of a disk whose copy on the target node is updated (<see cref="Migration.ReusedReplica"/>). Also for stopped VMs.</summary>
    public const string Copy = "copy-";

    /// <summary>The memory and the devices (migration stream of QEMU).</summary>
    public const string Memory = "memory";

    /// <summary>
    /// The last messages between the daemons. They have a connection of their own that is opened earlier, because the guest stands still meanwhile. The source node sends
    /// the rest of the console log, and the target node answers when it has the complete guest. The source node then tells it to continue the guest.
    /// </summary>
    public const string End = "end";

    public ValueTask DisposeAsync() => Connection.DisposeAsync();
}
