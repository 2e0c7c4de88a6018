using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Events;
using Kcore.Netlink.Monitor;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.HostNics;

/// <summary>Reads the devices of the host for <see cref="CardRules"/>, and stores the card of each network. Not thread-safe.</summary>
internal sealed partial class UplinkCards(
    JsonRecordFile<Dictionary<string, CardMemory>> file, LanBridgeRecords bridges, LocalNode self, EventLog events, TimeProvider time,
    ILogger logger) : IDisposable
{
    /// <summary>A host can have thousands of devices, and each new guest changes them.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);

    /// <summary>How long a card without its address still counts as the host's. A DHCP client can need a minute behind a switch with STP.</summary>
    private static readonly TimeSpan _addressTimeout = TimeSpan.FromSeconds(90);

    // When each network first found the card of the host without an address.
    private readonly Dictionary<NetworkUid, long> _bareSince = [];
    private Dictionary<string, CardMemory> _memory = file.Read() ?? [];
    private ImmutableDictionary<NetworkUid, UplinkChoice> _choices = ImmutableDictionary<NetworkUid, UplinkChoice>.Empty;
    private Network[] _networks = [];
    private ImmutableArray<LanBridge> _bridges = [];
    private Underlay? _underlay;
    private KernelNews? _news;
    private long _readAt;

    /// <summary>Returns the device of each network on this node that has an uplink (<see cref="CardRules.HasUplink"/>).</summary>
    /// <exception cref="Netlink.NetlinkException">The kernel did not return the devices.</exception>
    public ImmutableDictionary<NetworkUid, UplinkChoice> Of(CatalogView view, Underlay underlay)
    {
        Network[] networks = [.. view.AllNetworks.Where(n => CardRules.HasUplink(n.Spec) && LocalIntents.IsHere(n, self))];
        bool isSame = underlay == _underlay && bridges.All == _bridges && networks.SequenceEqual(_networks);
        if (isSame && (networks.Length == 0 || time.GetElapsedTime(_readAt) < _pause || (!_news!.Take() && _bareSince.Count == 0)))
        {
            return _choices;
        }

        // After an error, the next call reads again.
        (_underlay, _bridges) = (null, bridges.All);
        _news ??= networks.Length == 0 ? null : KernelNews.Open();
        ImmutableArray<HostInterface> devices = networks.Length == 0 ? [] : AsBridged(HostInterfaceReader.Read());

        // The catalog is empty for a moment after the start.
        HashSet<string> present = [.. view.AllNetworks.Select(n => n.Uid.ToString())];
        Dictionary<string, CardMemory> memory = new(_memory.Where(m => view.Verdicts.IsEmpty || present.Contains(m.Key)), StringComparer.Ordinal);
        _choices = networks.DistinctBy(n => n.Uid).ToImmutableDictionary(n => n.Uid, n => Choose(n, underlay, devices, memory));
        foreach (NetworkUid gone in _bareSince.Keys.Except(_choices.Keys).ToArray())
        {
            _bareSince.Remove(gone);
        }

        Store(memory);
        (_networks, _underlay, _readAt) = (networks, underlay, time.GetTimestamp());
        return _choices;
    }

    /// <summary>Returns the last result of <see cref="Of"/> for a network. Thread-safe.</summary>
    public UplinkChoice? LastOf(NetworkUid network) => Volatile.Read(ref _choices).GetValueOrDefault(network);

    public void Dispose() => _news?.Dispose();

    /// <summary>A card leaves Kcore's bridge while the host configures it again. The guests stay on the bridge meanwhile.</summary>
    private ImmutableArray<HostInterface> AsBridged(ImmutableArray<HostInterface> devices) =>
    [
        .. from device in devices
           let bridge = _bridges.FirstOrDefault(b => b.IsProven && b.Card == device.Name)?.Bridge
           let isReleased = bridge is not null && device.Master is null && devices.Any(d => d.Name == bridge)
           select isReleased ? device with { Master = bridge } : device,
    ];

    private UplinkChoice Choose(Network network, Underlay underlay, ImmutableArray<HostInterface> devices, Dictionary<string, CardMemory> memory)
    {
        string key = network.Uid.ToString();
        CardMemory? last = _memory.GetValueOrDefault(key);
        (UplinkChoice choice, CardMemory? next) = CardRules.Choose(network.Spec, self.Id, underlay, devices, last, isPatient: false);
        long since = _bareSince.Remove(network.Uid, out long first) ? first : time.GetTimestamp();
        if (choice.Device.Use == LanDeviceUse.SpareCard && last is { IsHosts: true } && time.GetElapsedTime(since) < _addressTimeout)
        {
            _bareSince[network.Uid] = since;
            (choice, next) = CardRules.Choose(network.Spec, self.Id, underlay, devices, last, isPatient: true);
        }

        if (next is not null)
        {
            memory[key] = next;
        }

        if (last is { Named: not null, Mac: not null } && next?.Named == last.Named && next.Mac == last.Mac && next.Device != last.Device)
        {
            events.Add(
                EventTypes.UplinkRenamed, $"network '{network.Name}': its uplink {last.Device} is now called {next.Device}",
                self.Id.ToString(), network.Name);
        }

        // The network is not ready before its bridge has passed the checks.
        return _bridges.FirstOrDefault(b => b.Network == network.Name) is { IsProven: false, Failure: null } trial
            ? new UplinkChoice(trial.Card, new LanDevice(trial.Card, LanDeviceUse.HostCard))
            : choice;
    }

    private void Store(Dictionary<string, CardMemory> memory)
    {
        if (memory.Count == _memory.Count && memory.All(m => m.Value == _memory.GetValueOrDefault(m.Key)))
        {
            return;
        }

        _memory = memory;
        try
        {
            file.Write(memory.Count == 0 ? null : memory);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A full disk must not stop the data plane.
            Log.NotStored(logger, e.Message);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(5342, LogLevel.Warning, "The MACs of the uplinks could not be stored, so a renamed NIC is not found after a restart: {Cause}")]
        public static partial void NotStored(ILogger logger, string cause);
    }
}
