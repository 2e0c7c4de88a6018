using System.Threading.Channels;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane;

/// <summary>The events since the loop last took its inputs. Events of the same kind are merged, so the size is bounded.</summary>
/// <param name="Intent">The newest intent, if it changed.</param>
/// <param name="FirstNotification">The timestamp of the first kernel notification that needs a complete pass, if there was one.</param>
/// <param name="Devices">The single devices that the kernel has reported, each with the timestamp of its first notification.</param>
/// <param name="Entries">Those of these devices for which it has reported a forwarding entry.</param>
/// <param name="Changer">The program that last changed the nftables tables of Kcore. Null if no other program did.</param>
/// <param name="ForeignChanged">True if nftables tables of other programs changed.</param>
/// <param name="Everything">True if notifications were lost or a full pass was requested.</param>
internal sealed record InputSnapshot(
    DataplaneIntent? Intent,
    long? FirstNotification,
    IReadOnlyDictionary<string, long> Devices,
    IReadOnlySet<string> Entries,
    string? Changer,
    bool ForeignChanged,
    bool Everything,
    IReadOnlyList<TaskCompletionSource<PlanReport>> PlanRequests)
{
    public bool NftChanged => Changer is not null;

    /// <summary>True if a pass is needed. A plan request alone does not need one, because it must not change anything.</summary>
    public bool CallsForPass => Intent is not null || FirstNotification is not null || Devices.Count > 0 || Everything;
}

/// <summary>Collects the inputs of the data plane loop. Any thread may add inputs. Only the loop takes them.</summary>
internal sealed class DataplaneInputs
{
    private const int PlanRequestsMax = 64;

    /// <summary>If the kernel reports more devices at once, a complete pass reads them faster.</summary>
    private const int DevicesMax = 256;

    private readonly Lock _lock = new();

    // One pending wake-up is enough, so further ones are dropped.
    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    private DataplaneIntent? _intent;
    private long? _firstNotification;
    private Dictionary<string, long> _devices = [];
    private HashSet<string> _entries = [];
    private string? _changer;
    private bool _foreignChanged;
    private bool _everything;
    private volatile bool _expectsMore;
    private List<TaskCompletionSource<PlanReport>> _planRequests = [];

    /// <summary>True if another program has begun to change one of its devices. The kernel reports each step, so further notifications follow.</summary>
    public bool ExpectsMore => _expectsMore;

    public void Intend(DataplaneIntent intent) => Put(() => _intent = intent);

    /// <param name="expectsMore">See <see cref="ExpectsMore"/>.</param>
    public void Notify(long timestamp, bool expectsMore = false) => Put(() =>
    {
        _firstNotification ??= timestamp;
        _expectsMore |= expectsMore;
    });

    /// <summary>Notes a change that concerns only one device.</summary>
    public void NotifyDevice(long timestamp, string device, bool isEntry) => Put(() =>
    {
        if (_devices.Count < DevicesMax)
        {
            _devices.TryAdd(device, timestamp);
            if (isEntry)
            {
                _entries.Add(device);
            }
        }
        else
        {
            _firstNotification ??= timestamp;
        }
    });

    /// <summary>Discards the pending notifications of devices that the caller is about to read, except those about entries.</summary>
    public void LooksAt(IEnumerable<string> devices)
    {
        lock (_lock)
        {
            foreach (string device in devices.Where(d => !_entries.Contains(d)))
            {
                _devices.Remove(device);
            }
        }
    }

    /// <summary>
    /// Discards the pending kernel notifications, because the caller is about to read the kernel and will see their effect. Most of them were caused by the
    /// pass itself. Returns the timestamp of the first one. Keeps them all if another program changed the nftables tables.
    /// </summary>
    public long? LooksNow()
    {
        lock (_lock)
        {
            if (_changer is not null)
            {
                return null;
            }

            long? first = _firstNotification ?? _devices.Values.Min(at => (long?)at);
            (_firstNotification, _devices, _entries) = (null, [], []);
            return first;
        }
    }

    /// <param name="changer">The program that changed the nftables tables of Kcore.</param>
    public void NotifyNft(long timestamp, string changer) => Put(() =>
    {
        _firstNotification ??= timestamp;
        _changer = changer;
    });

    public void NoteForeign() => Put(() => _foreignChanged = true);

    public void LookAtEverything() => Put(() => _everything = true);

    /// <exception cref="DataplaneException">Too many requests are pending.</exception>
    public Task<PlanReport> AskForPlan()
    {
        TaskCompletionSource<PlanReport> request = new(TaskCreationOptions.RunContinuationsAsynchronously);
        bool taken = false;
        Put(() =>
        {
            taken = _planRequests.Count < PlanRequestsMax;
            if (taken)
            {
                _planRequests.Add(request);
            }
        });
        return taken ? request.Task : throw new DataplaneException("too many requests for a plan are pending");
    }

    /// <summary>Waits for the next input. Returns false if none arrived in time.</summary>
    public Task<bool> WaitAsync(TimeSpan longest, TimeProvider time, CancellationToken cancellationToken) =>
        TimeLimit.TryAsync(token => _wake.Reader.ReadAsync(token).AsTask(), longest > TimeSpan.Zero ? longest : TimeSpan.Zero, time, cancellationToken);

    public InputSnapshot Take()
    {
        lock (_lock)
        {
            InputSnapshot snapshot =
                new(_intent, _firstNotification, _devices, _entries, _changer, _foreignChanged, _everything, _planRequests);
            (_intent, _firstNotification, _devices, _entries, _changer, _foreignChanged, _everything, _planRequests) =
                (null, null, [], [], null, false, false, []);
            _expectsMore = false;
            return snapshot;
        }
    }

    private void Put(Action change)
    {
        lock (_lock)
        {
            change();
        }

        _wake.Writer.TryWrite(true);
    }
}
