using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Kcore.Netlink.Interop;
using Kcore.Netlink.Namespaces;

namespace Kcore.Netlink.Monitor;

/// <summary>
/// Receives kernel notifications about links, neighbours, forwarding entries, IPv4 addresses, routes and settings, and optionally nftables. Notifications are
/// queued from the moment the monitor is opened. To miss no change, open the monitor first, then read the state, then process the notifications.
/// </summary>
public sealed class KernelMonitor : IDisposable
{
    /// <summary>RTNLGRP_LINK, _NEIGH, _IPV4_IFADDR, _IPV4_ROUTE, _IPV4_RULE, _IPV6_RULE and _IPV4_NETCONF (linux/rtnetlink.h).</summary>
    private static readonly int[] RouteGroups = [1, 3, 5, 7, 8, 19, 24];

    /// <summary>NFNLGRP_NFTABLES (linux/netfilter/nfnetlink.h).</summary>
    private static readonly int[] NetfilterGroups = [7];

    private const int QueueBytes = 8 * 1024 * 1024;
    private const int ReceiveBytes = 64 * 1024;

    /// <summary>Number of datagrams after which the reader gets their changes and the other socket has its turn.</summary>
    private const int DatagramsMax = 1024;

    private readonly Source _route;
    private readonly Source? _netfilter;

    private KernelMonitor(Source route, Source? netfilter)
    {
        _route = route;
        _netfilter = netfilter;
    }

    /// <summary>Receives notifications of the calling thread's network namespace.</summary>
    /// <param name="nftables">If true, also receives nftables notifications, which requires CAP_NET_ADMIN.</param>
    public static KernelMonitor Open(bool nftables = true)
    {
        Source route = Source.Open(NetlinkHandle.ProtocolRoute, RouteGroups, QueueBytes);
        try
        {
            return new KernelMonitor(
                route, nftables ? Source.Open(NetlinkHandle.ProtocolNetfilter, NetfilterGroups, QueueBytes) : null);
        }
        catch
        {
            route.Dispose();
            throw;
        }
    }

    /// <summary>Receives notifications of another network namespace.</summary>
    public static KernelMonitor Open(NetworkNamespace ns, bool nftables = true) => ns.Run(() => Open(nftables));

    /// <summary>Opens a monitor with the given queue size. Tests use a small queue to provoke an overrun.</summary>
    internal static KernelMonitor OpenWithQueue(NetworkNamespace ns, int queueBytes) =>
        ns.Run(() => new KernelMonitor(Source.Open(NetlinkHandle.ProtocolRoute, RouteGroups, queueBytes), null));

    /// <summary>
    /// Returns changes as they arrive. Only one reader may be active at a time. If the queue overruns, the reader gets a <see cref="KernelChange.Resync"/>
    /// instead of an exception. Notifications can be lost while one reader stops and the next one starts. Therefore a new reader must read the complete state
    /// first.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <exception cref="NetlinkException">The kernel closed or refused the socket.</exception>
    public async IAsyncEnumerable<KernelChange> ReadAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        List<KernelChange> changes = [];
        Source[] sources = _netfilter is null ? [_route] : [_route, _netfilter];
        using var leaving = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<int>[] pending = [.. sources.Select(s => s.ReceiveAsync(leaving.Token))];
        try
        {
            while (true)
            {
                // Process every socket that is ready, so that a flood on one does not starve the other.
                await Task.WhenAny(pending);
                for (int which = 0; which < sources.Length; which++)
                {
                    if (!pending[which].IsCompleted)
                    {
                        continue;
                    }

                    changes.Clear();
                    await sources[which].TakeAsync(pending[which], changes, leaving.Token);
                    foreach (KernelChange change in changes)
                    {
                        yield return change;
                    }

                    pending[which] = sources[which].ReceiveAsync(leaving.Token);
                }
            }
        }
        finally
        {
            // Cancel the pending receives. Otherwise they would consume the first notifications of the next reader.
            await leaving.CancelAsync();
            await Task.WhenAll(pending).ContinueWith(
                static _ => { }, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        }
    }

    public void Dispose()
    {
        _route.Dispose();
        _netfilter?.Dispose();
    }

    /// <summary>One subscribed socket with its receive buffer.</summary>
    private sealed class Source(SafeSocketHandle handle, bool netfilter) : IDisposable
    {
        private readonly Socket _socket = new(handle);
        private readonly byte[] _buffer = new byte[ReceiveBytes];

        internal static Source Open(int protocol, int[] groups, int queueBytes) =>
            new(NetlinkHandle.Open(protocol, groups, queueBytes), protocol == NetlinkHandle.ProtocolNetfilter);

        internal Task<int> ReceiveAsync(CancellationToken cancellationToken) =>
            _socket.ReceiveAsync(_buffer, SocketFlags.None, cancellationToken).AsTask();

        internal async Task TakeAsync(
            Task<int> received, List<KernelChange> changes, CancellationToken cancellationToken)
        {
            try
            {
                // Each notification is a datagram of its own, and a new network causes hundreds. So also take all that are already waiting, because an
                // asynchronous receive costs more than the decoding.
                int bytes = await received;
                for (int taken = 1; bytes > 0; taken++)
                {
                    ChangeDecoder.Decode(_buffer.AsSpan(0, bytes), netfilter, changes);
                    bytes = taken < DatagramsMax ? NetlinkHandle.TryReceive(handle, _buffer) : 0;
                }
            }
            catch (NetlinkException e) when (e.Errno is Errno.ENOBUFS or Errno.EBADMSG)
            {
                Drain(cancellationToken);
                changes.Add(new KernelChange.Resync(e.Message));
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.NoBufferSpaceAvailable)
            {
                Drain(cancellationToken);
                changes.Add(new KernelChange.Resync("the notification queue overran"));
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.MessageSize)
            {
                changes.Add(new KernelChange.Resync("a notification was larger than the buffer"));
            }
            catch (SocketException e)
            {
                throw new NetlinkException(
                    "receive notifications", new NetlinkError((Errno)e.NativeErrorCode, e.Message));
            }
        }

        public void Dispose() => _socket.Dispose();

        /// <summary>
        /// Empties the queue before the resync is reported. The kernel reports an overrun once and then silently drops every notification until the queue is
        /// empty (netlink_overrun and netlink_rcv_wake in net/netlink/af_netlink.c). A state that is read before that point could miss changes.
        /// </summary>
        private void Drain(CancellationToken cancellationToken)
        {
            while (NetlinkHandle.TryDiscard(handle, _buffer))
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
    }
}
