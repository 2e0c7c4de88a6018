using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Requests that the source node of a move sends to the target node. All of them are idempotent.</summary>
internal interface IVmDestination
{
    /// <summary>Asks the node to check whether it can take the VM, and to prepare for it.</summary>
    /// <param name="dataBytes">
    /// For each disk, the number of bytes that are not holes, with those of snapshots. The first number is that of the disk from which the VM boots. The others are in the order of
    /// <see cref="VmRecord.Disks"/>.
    /// </param>
    /// <returns>What the user should know about the VM on the other node.</returns>
    /// <exception cref="RefusedException">The node cannot be reached or cannot take the VM.</exception>
    Task<ImmutableArray<string>> AnnounceAsync(NodeId node, VmRecord vm, ImmutableArray<long> dataBytes, CancellationToken token);

    /// <summary>Asks for the copy that the node has of a protected VM. It can then be updated by <see cref="PeerConnection.Copy"/>.</summary>
    /// <returns>Null if the node has no copy that the move can use.</returns>
    /// <exception cref="RefusedException">The node cannot be reached.</exception>
    Task<CopyBases?> OfferCopyAsync(NodeId node, UInt128 vm, CancellationToken token);

    /// <summary>Sends all disks. Returns when the other node has flushed them to its own disks.</summary>
    /// <param name="write">Writes the content in the format of <see cref="Disks.DiskStream"/>.</param>
    /// <param name="copy">
    /// The stamps for <see cref="ReusedReplica.Link"/> if the copy becomes the disks, which are then sent without data. Otherwise null.
    /// </param>
    /// <exception cref="RefusedException">The transfer was interrupted, or the node could not store the disk.</exception>
    Task SendDiskAsync(NodeId node, UInt128 vm, CopyBases? copy, Func<Stream, CancellationToken, Task> write, CancellationToken token);

    /// <summary>Sends a snapshot. The disk must have been sent before.</summary>
    /// <inheritdoc cref="SendDiskAsync"/>
    Task SendSnapshotAsync(NodeId node, UInt128 vm, MovingSnapshot snapshot, Func<Stream, CancellationToken, Task> write, CancellationToken token);

    /// <summary>Gives the node an ISO file of the VM. The disk must have been sent before.</summary>
    /// <param name="write">Null asks the node to take the file from its image cache.</param>
    /// <returns>Whether the node has the file now.</returns>
    Task<bool> SendIsoAsync(NodeId node, UInt128 vm, MovingIso iso, Func<Stream, CancellationToken, Task>? write, CancellationToken token);

    /// <summary>Starts a hypervisor that waits for the running guest.</summary>
    /// <exception cref="RefusedException">The guest cannot continue on the node.</exception>
    Task StartGuestAsync(NodeId node, UInt128 vm, CancellationToken token);

    /// <summary>Opens a connection to the waiting hypervisor, or to its daemon.</summary>
    /// <param name="connection">A name of <see cref="PeerConnection"/>.</param>
    /// <exception cref="RefusedException">The node cannot be reached, or no hypervisor waits there.</exception>
    Task<PeerConnection> ConnectAsync(NodeId node, UInt128 vm, string connection, CancellationToken token);

    /// <summary>Makes the VM usable on the other node, and continues its guest if it runs.</summary>
    /// <exception cref="RefusedException">NotFound: the node does not have the VM. With any other code, the node may or may not have taken over.</exception>
    Task<VmReceipt> TakeOverAsync(NodeId node, UInt128 vm, UInt128 attempt, CancellationToken token);

    /// <summary>Asks the node to delete what it has received.</summary>
    /// <exception cref="RefusedException">The node cannot be reached. It will delete the data itself later.</exception>
    Task ForgetAsync(NodeId node, UInt128 vm, CancellationToken token);
}
