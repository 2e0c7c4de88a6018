using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Kcore.Netlink;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Discovery;

/// <summary>
/// Runs <see cref="MdnsEngine"/> on the real network. There is one socket for each usable interface, and one loop that owns all state.
/// </summary>
internal sealed partial class MdnsDiscovery(
    IMdnsNetwork network, TimeProvider time, Random random, ILogger<MdnsDiscovery> logger)
{
    /// <summary>Interval between two checks for changed interfaces and addresses.</summary>
    public static readonly TimeSpan ScanInterval = TimeSpan.FromSeconds(3);

    // While a host boots, its links come up one after the other, some of them a second after they were created. Check more often during that time.
    private static readonly TimeSpan EarlyScanInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan EarlyPeriod = TimeSpan.FromSeconds(10);

    private readonly long _start = time.GetTimestamp();
    private readonly MdnsEngine _engine = new(random);
    private readonly Dictionary<int, Listener> _listeners = [];
    private readonly List<MdnsEffect> _effects = [];
    private readonly HashSet<string> _refused = [];

    // If the loop is too slow, new datagrams are dropped, because multicast DNS repeats its messages.
    private readonly Channel<Input> _inputs = Channel.CreateBounded<Input>(
        new BoundedChannelOptions(256) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true });

    // If the reader is too slow, the oldest sightings are dropped, because newer ones of the same node replace them.
    private readonly Channel<DiscoveredPeer> _sightings = Channel.CreateBounded<DiscoveredPeer>(
        new BoundedChannelOptions(1_024) { FullMode = BoundedChannelFullMode.DropOldest, SingleWriter = true });

    private Announcement? _wanted;
    private Announcement? _announced;
    private volatile bool _hasAsked;
    private int _members = 1;
    private TimeSpan _nextScan;
    private TimeSpan _wakesAt;
    private string? _notScanned;

    /// <summary>Sightings of other nodes, repeated while a node answers. The channel completes when the loop ends.</summary>
    public ChannelReader<DiscoveredPeer> Sightings => _sightings.Reader;

    /// <summary>False while the first query is still to be sent.</summary>
    public bool HasAsked => _hasAsked;

    private TimeSpan Now => time.GetElapsedTime(_start);

    /// <summary>Replaces the announcement of this node. Thread-safe.</summary>
    public void Announce(Announcement announcement)
    {
        Volatile.Write(ref _wanted, announcement);
        _inputs.Writer.TryWrite(Input.Wake);
    }

    /// <inheritdoc cref="MdnsEngine.SetMembers"/>
    public void SetMembers(int members) => Volatile.Write(ref _members, members);

    /// <summary>Announces this node, answers queries and sends its own until cancelled. Then announces that the node is leaving.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        // If the channel is full, the wake-up is dropped. That is harmless, because any other input makes the loop check the time too.
        await using ITimer timer = time.CreateTimer(
            _ => _inputs.Writer.TryWrite(Input.Wake), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        try
        {
            await StepAsync(Input.Wake, timer);
            await foreach (Input input in _inputs.Reader.ReadAllAsync(stoppingToken))
            {
                await StepAsync(input, timer);
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            _engine.Stop(_effects);
            Apply();
        }
        finally
        {
            foreach (Listener listener in _listeners.Values)
            {
                await listener.DisposeAsync();
            }

            _sightings.Writer.TryComplete();
        }
    }

    private async Task StepAsync(Input input, ITimer timer)
    {
        TimeSpan now = Now;
        if (_nextScan <= now)
        {
            await ScanAsync(now);
            _nextScan = now + (now < EarlyPeriod || _listeners.Count == 0 ? EarlyScanInterval : ScanInterval);
        }

        _engine.SetMembers(Volatile.Read(ref _members), now);
        if (Volatile.Read(ref _wanted) is { } wanted && wanted != _announced)
        {
            _announced = wanted;
            _engine.Announce(wanted, now);
        }

        if (input.Datagram is { } datagram)
        {
            _engine.HandleDatagram(input.InterfaceIndex, datagram, input.From!, now, _effects);
        }

        if (_engine.NextDeadline <= now)
        {
            _engine.HandleDeadline(now, _effects);
        }

        _hasAsked |= _listeners.Count == 0 || now >= EarlyPeriod || _effects.Exists(e => e is MdnsEffect.Send { Message.IsResponse: false });
        Apply();
        TimeSpan next = _engine.NextDeadline < _nextScan ? _engine.NextDeadline : _nextScan;
        if (input.Datagram is null || next != _wakesAt || next <= Now)
        {
            TimeSpan wait = next - Now;
            timer.Change(wait > TimeSpan.Zero ? wait : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            _wakesAt = next;
        }
    }

    private async Task ScanAsync(TimeSpan now)
    {
        ImmutableArray<MdnsInterface> present;
        try
        {
            present = network.Scan();
        }
        catch (NetlinkException e)
        {
            // Continue with the interfaces that were found before.
            if (_notScanned != e.Message)
            {
                _notScanned = e.Message;
                Log.NotScanned(logger, e.Message);
            }

            return;
        }

        _notScanned = null;
        HashSet<string> reopened = new(StringComparer.Ordinal);

        foreach ((int index, Listener listener) in _listeners.ToArray())
        {
            // A listener that ended by itself had an error. It is opened again if the interface still exists.
            if (listener.HasEnded || !present.Contains(listener.Interface))
            {
                _listeners.Remove(index);
                await listener.DisposeAsync();
                if (present.Contains(listener.Interface))
                {
                    // Do not log this socket again. It could fail at every scan.
                    reopened.Add(listener.Interface.Name);
                }
                else
                {
                    Log.Closed(logger, listener.Interface.Name);
                }
            }
        }

        foreach (MdnsInterface candidate in present)
        {
            if (!_listeners.ContainsKey(candidate.Index))
            {
                TryListen(candidate, reopened.Contains(candidate.Name));
            }
        }

        _refused.IntersectWith(present.Select(candidate => candidate.Name));
        _engine.SetInterfaces([.. _listeners.Values.Select(listener => listener.Interface)], now);
    }

    private void TryListen(MdnsInterface candidate, bool isReopened)
    {
        try
        {
            _listeners.Add(candidate.Index, new Listener(candidate, network.Open(candidate), _inputs.Writer));
            _refused.Remove(candidate.Name);
            if (!isReopened)
            {
                Log.Opened(logger, candidate.Name);
            }
        }
        catch (SocketException e)
        {
            // Log this once for each interface, not at every scan.
            if (_refused.Add(candidate.Name))
            {
                Log.Refused(logger, candidate.Name, e.Message);
            }
        }
    }

    private void Apply()
    {
        foreach (MdnsEffect effect in _effects)
        {
            switch (effect)
            {
                case MdnsEffect.Send send when _listeners.TryGetValue(send.InterfaceIndex, out Listener? listener):
                    try
                    {
                        listener.Socket.Send(DnsWriter.Write(send.Message), send.To);
                    }
                    catch (SocketException e)
                    {
                        // The link is down or its queue is full. The message is repeated later.
                        Log.NotSent(logger, listener.Interface.Name, e.Message);
                    }

                    break;
                case MdnsEffect.Sighting sighting:
                    _sightings.Writer.TryWrite(sighting.Peer);
                    break;
            }
        }

        _effects.Clear();
    }

    private readonly record struct Input(int InterfaceIndex, byte[]? Datagram, IPEndPoint? From)
    {
        public static Input Wake => default;
    }

    /// <summary>A socket and the task that reads from it. The task ends when the socket fails or the listener is disposed.</summary>
    private sealed class Listener : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _receiving;

        public Listener(MdnsInterface on, IMdnsSocket socket, ChannelWriter<Input> inputs)
        {
            Interface = on;
            Socket = socket;
            _receiving = ReceiveAsync(inputs, _stop.Token);
        }

        public MdnsInterface Interface { get; }

        public IMdnsSocket Socket { get; }

        public bool HasEnded => _receiving.IsCompleted;

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _receiving;
            Socket.Dispose();
            _stop.Dispose();
        }

        private async Task ReceiveAsync(ChannelWriter<Input> inputs, CancellationToken stoppingToken)
        {
            byte[] buffer = new byte[DnsMessage.MaxSize + 1];
            try
            {
                while (true)
                {
                    (int length, IPEndPoint from) = await Socket.ReceiveAsync(buffer, stoppingToken);
                    inputs.TryWrite(new Input(Interface.Index, buffer[..length], from));
                }
            }
            catch (Exception e) when (e is SocketException || (e is OperationCanceledException && stoppingToken.IsCancellationRequested))
            {
                // The listener has ended. The next scan decides whether to open it again.
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1101, LogLevel.Information, "Discovery listens on {Interface}")]
        public static partial void Opened(ILogger logger, string @interface);

        [LoggerMessage(1102, LogLevel.Information, "Discovery no longer listens on {Interface}")]
        public static partial void Closed(ILogger logger, string @interface);

        [LoggerMessage(1103, LogLevel.Warning, "Discovery can't listen on {Interface}, and keeps trying: {Cause}")]
        public static partial void Refused(ILogger logger, string @interface, string cause);

        [LoggerMessage(1104, LogLevel.Debug, "Discovery could not send on {Interface}: {Cause}")]
        public static partial void NotSent(ILogger logger, string @interface, string cause);

        [LoggerMessage(1105, LogLevel.Warning, "Discovery can't list the network interfaces, and keeps trying: {Cause}")]
        public static partial void NotScanned(ILogger logger, string cause);
    }
}
