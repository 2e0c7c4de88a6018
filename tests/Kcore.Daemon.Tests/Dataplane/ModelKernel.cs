using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>
/// Simulates the parts of the kernel that the planner relies on. Deleting a device deletes its entries, and deleting a bridge releases its ports. A port that
/// moves to another bridge starts with the default port settings. REPLACE replaces and APPEND appends. A step for a missing device fails.
/// </summary>
internal sealed class ModelKernel
{
    private readonly Dictionary<string, Link> _links = [];
    private readonly Dictionary<string, int> _indexes = [];
    private readonly HashSet<AltName> _altNames = [];
    private readonly Dictionary<string, PortFlags> _ports = [];
    private readonly HashSet<InterfaceAddress> _addresses = [];
    private readonly HashSet<AddressRoute> _lostRoutes = [];
    private readonly HashSet<TunnelEntry> _tunnel = [];
    private readonly Dictionary<(string Bridge, PhysicalAddress Mac), BridgeEntry> _bridge = [];
    private readonly Dictionary<(string, IPAddress), Neighbour> _neighbours = [];
    private readonly Dictionary<string, Sysctl> _sysctls = [];
    private readonly Dictionary<(IPNetwork, uint), RemoteRoute> _routes = [];
    private readonly HashSet<RoutingRule> _rules = [];
    private readonly HashSet<KernelEntry> _plain = [];
    private readonly Dictionary<string, string> _remembered = [];
    private readonly Dictionary<string, bool> _uplinks = [];
    private readonly Dictionary<string, (GuestInterface Guest, GuestView.Interface View)> _guests = [];
    private NftTables? _nft;
    private int _nextIndex = 10;

    public ModelKernel()
    {
        foreach (string path in (string[])[Sysctl.Forwarding, Sysctl.Forwarding6])
        {
            _sysctls[path] = new Sysctl(path, "0", null);
        }
    }

    /// <summary>The network cards of the host, one of which is down, and the devices that tests add.</summary>
    public List<ForeignLink> Foreign { get; } =
    [
        new("eth0", "", null, null, false, []) { Up = true },
        new("eth1", "", null, null, false, []) { Up = true },
        new("eth2", "", null, null, false, []),
    ];

    public HostReach Host { get; set; } = HostReach.Nothing;

    public Dictionary<PublishedPort, string> TakenPorts { get; } = [];

    public HashSet<string> DefaultRouteDevices { get; } = [];

    public HashSet<string> MissingNamespaces { get; } = [];

    public IReadOnlyDictionary<string, Link> Links => _links;

    public NetworkState State => new()
    {
        Links = [.. _links.Values],
        Entries = [.. _altNames, .. _rules, .. _plain],
        Ports = [.. _ports.Values],
        Addresses = [.. _addresses],
        Uplinks = [.. Foreign.Where(f => f.Master is { } m && _links.ContainsKey(m)).Select(f => new UplinkPort(f.Name, f.Master!, f.Up))],
        Forwarding = DesiredStates.ByDevice(_tunnel, _bridge.Values),
        Neighbours = DesiredStates.ByDevice(_neighbours.Values),
        Sysctls = [.. _sysctls.Values],
        Routes = [.. _routes.Values],
        Nft = _nft,
    };

    public ObservedState Observe(DesiredState desired)
    {
        Dictionary<string, int> indexes = new(_indexes);
        foreach (ForeignLink foreign in Foreign)
        {
            indexes[foreign.Name] = 1000 + indexes.Count;
        }

        return new ObservedState
        {
            Owned = State,
            Foreign = [.. Foreign],
            Indexes = indexes.ToFrozenDictionary(),
            LostRoutes = [.. _lostRoutes],
            RememberedSysctls = _remembered.ToFrozenDictionary(),
            RememberedUplinks = _uplinks.ToFrozenDictionary(),
            Host = Host,
            TakenPorts = TakenPorts,
            DefaultRouteDevices = DefaultRouteDevices.ToFrozenSet(),
            Guests = desired.Guests.ToFrozenDictionary(
                g => g.Value.HostDevice,
                g => MissingNamespaces.Contains(g.Value.NamespacePath) ? new GuestView.NamespaceMissing("no namespace")
                    : _guests.TryGetValue(g.Value.HostDevice, out var known)
                        && known.Guest.Name == g.Value.Name && known.Guest.NamespacePath == g.Value.NamespacePath ? known.View
                    : (GuestView)new GuestView.NoInterface(NameTaken: false)),
        };
    }

    public void Apply(DataplaneStep step)
    {
        switch (step)
        {
            case DataplaneStep.WriteSysctl s:
                if (s.Sysctl.Device is null)
                {
                    _remembered.TryAdd(s.Sysctl.Path, s.OldValue!);
                    AcceptRouters(s.Sysctl.Path, isDefault: false);
                }
                else
                {
                    Require(s.Sysctl.Device);
                }

                _sysctls[s.Sysctl.Path] = s.Sysctl;
                break;
            case DataplaneStep.RestoreSysctl s:
                _sysctls[s.Path] = new Sysctl(s.Path, s.Value, null);
                _remembered.Remove(s.Path);
                AcceptRouters(s.Path, isDefault: true);
                break;
            case DataplaneStep.ReplaceNft s:
                _nft = s.Tables;
                break;
            case DataplaneStep.ForgetFlows:
                break;
            case DataplaneStep.CreateLink s:
                Assert.False(_links.ContainsKey(s.Link.Name) || Foreign.Exists(f => f.Name == s.Link.Name), $"EEXIST {s.Link.Name}");
                if (s.Link.Master is { } master)
                {
                    Require(master);
                }

                Assert.False(s.Link is Link.Vlan vlan && Foreign.Exists(f => f.Name == vlan.Parent && !f.Up), "ENETDOWN");
                _links[s.Link.Name] = WithOwner(s.Link);
                _indexes[s.Link.Name] = _nextIndex++;
                if (s.Link.Master is not null)
                {
                    _ports[s.Link.Name] = new PortFlags(s.Link.Name, Learning: true, Locked: false, NeighSuppress: false);
                }

                if (s.Guest is { } guest)
                {
                    Assert.DoesNotContain(guest.NamespacePath, MissingNamespaces);
                    _guests[s.Link.Name] = (guest, new GuestView.Interface(guest.Mac, guest.Mtu, false, false, [], [], null));
                }

                break;
            case DataplaneStep.ChangeLink s:
                Change(s);
                break;
            case DataplaneStep.DeleteLink s:
                Require(s.Link.Name, s.Index);
                Remove(s.Link.Name);
                break;
            case DataplaneStep.Enslave s:
                Require(s.Port.Bridge);
                LeaveBridge(s.Device);
                ChangeForeign(s.Device, f =>
                {
                    _uplinks.TryAdd(s.Device, f.Up);
                    return f with { Master = s.Port.Bridge, Up = true };
                });
                _ports[s.Device] = new PortFlags(s.Device, Learning: true, Locked: false, NeighSuppress: false);
                break;
            case DataplaneStep.RaiseCard s:
                _uplinks.TryAdd(s.Name, false);
                ChangeForeign(s.Name, f => f with { Up = true });
                break;
            case DataplaneStep.ReleaseUplink s:
                if (s.Index is not null)
                {
                    LeaveBridge(s.Name);
                    ChangeForeign(s.Name, f => f with { Master = s.Port ? null : f.Master, Up = f.Up && !s.Lower });
                }

                Assert.True(s.CarriesVlan || _uplinks.Remove(s.Name));
                break;
            case DataplaneStep.SetEntry s:
                Set(s.Entry, s.Old);
                break;
            case DataplaneStep.RemoveEntry s:
                Remove(s.Entry);
                break;
            case DataplaneStep.ConfigureGuest s:
                Require(s.Guest.HostDevice);
                _guests[s.Guest.HostDevice] = (s.Guest, new GuestView.Interface(
                    s.Guest.Mac, s.Guest.Mtu, true, true,
                    s.Guest.Address is { } address ? [new GuestAddress(address, s.Guest.PrefixLength, Ours: true)] : [],
                    s.Guest.Address is null ? [] : [new GuestRoute(s.Guest.Gateway, Ours: true)],
                    null));
                break;
            default:
                Assert.Fail($"unknown step {step}");
                break;
        }
    }

    private void Set(KernelEntry entry, KernelEntry? old)
    {
        bool isUplink = Foreign.Exists(f => f.Name == entry.Device && f.Master is not null);
        Link? device = (entry is PortFlags && isUplink) || entry is BridgeVlan or { Device: "-" } ? null : Require(entry.Device);
        switch (entry)
        {
            case AltName e:
                _altNames.Add(e);
                break;
            case PortFlags e:
                Assert.True(isUplink || device?.Master is not null);
                _ports[e.Device] = e;
                break;
            case InterfaceAddress e:
                _addresses.Add(e);
                break;
            case AddressRoute e:
                Assert.Contains(e.Address, _addresses);
                Assert.True(_lostRoutes.Remove(e), "EEXIST");
                break;
            case RemoteRoute e:
                Assert.Contains(_addresses, a => a.Local.Equals(e.Source));
                Assert.Equal(old, _routes.GetValueOrDefault((e.Destination, e.Table)));
                _routes[(e.Destination, e.Table)] = e;
                break;
            case BridgeVlan or VlanRoute or UnreachableRoute or PortGate:
                _plain.RemoveWhere(e => e.Key.Equals(entry.Key));
                _plain.Add(entry);
                break;
            case RoutingRule e:
                Assert.True(_rules.Add(e), "EEXIST");
                break;
            case TunnelEntry e:
                _tunnel.RemoveWhere(t => t.Key.Equals(e.Key));
                _tunnel.Add(e with { OnBridge = false });
                if (!e.IsGroup && device!.Master is not null)
                {
                    SetOnBridge(new BridgeEntry(e.Device, e.Mac, BridgeEntryKind.Static));
                }

                break;
            case BridgeEntry e:
                SetOnBridge(e);
                break;
            case Neighbour e:
                _neighbours[(e.Device, e.Address)] = e;
                break;
            default:
                Assert.Fail($"unknown entry {entry}");
                break;
        }
    }

    private void Remove(KernelEntry entry)
    {
        switch (entry)
        {
            case InterfaceAddress e:
                Assert.True(_addresses.Remove(e));
                _lostRoutes.RemoveWhere(r => r.Address == e);
                RemoveRoutes(r => !_addresses.Any(a => a.Local.Equals(r.Source)));
                break;
            case RemoteRoute e:
                // The kernel has already removed the route if its source address is gone.
                Assert.True(_routes.Remove((e.Destination, e.Table)) || !_addresses.Any(a => a.Local.Equals(e.Source)), "ESRCH");
                break;
            case VlanRoute or UnreachableRoute or PortGate:
                Assert.True(_plain.Remove(entry), "ESRCH");
                break;
            case RoutingRule e:
                Assert.True(_rules.Remove(e), "ENOENT");
                break;
            case TunnelEntry e:
                Assert.True(_tunnel.Remove(e with { OnBridge = false }));
                if (e.OnBridge)
                {
                    DeleteOnBridge(e.Device, e.Mac);
                }

                break;
            case BridgeEntry e:
                DeleteOnBridge(e.Device, e.Mac);
                break;
            case Neighbour e:
                Assert.True(_neighbours.Remove((e.Device, e.Address)));
                break;
            default:
                Assert.Fail($"unknown entry {entry}");
                break;
        }
    }

    /// <summary>The bridge learns this MAC at the port.</summary>
    public void Learn(string port, PhysicalAddress mac) => SetOnBridge(new BridgeEntry(port, mac, BridgeEntryKind.Dynamic));

    /// <summary>Another program removes or changes something at random.</summary>
    public void Damage(Random random) => Damage(random, random.Next(12));

    /// <summary>Like <see cref="Damage(Random)"/>, but changes only forwarding entries.</summary>
    private void Damage(Random random, int kind)
    {
        switch (kind)
        {
            case 0 when _links.Count > 0:
                Remove(Pick(_links.Keys, random));
                break;
            case 1 when _tunnel.Count > 0:
                _tunnel.Remove(Pick(_tunnel, random));
                break;
            case 2 when _bridge.Count > 0:
                _bridge.Remove(Pick(_bridge.Keys, random));
                break;
            case 3 when _addresses.Count > 0:
                InterfaceAddress gone = Pick(_addresses, random);
                _addresses.Remove(gone);
                _lostRoutes.RemoveWhere(r => r.Address == gone);
                RemoveRoutes(r => !_addresses.Any(a => a.Local.Equals(r.Source)));
                break;
            case 4:
                _nft = null;
                break;
            case 5 when _nft is not null:
                _nft = _nft with { Skeleton = _nft.Skeleton.RemoveAt(random.Next(_nft.Skeleton.Length)) };
                break;
            case 6 when _ports.Count > 0:
                string port = Pick(_ports.Keys, random);
                _ports[port] = _ports[port] with { Learning = true, Locked = false };
                break;
            case 7 when _tunnel.Count > 0:
                TunnelEntry entry = Pick(_tunnel, random);
                _tunnel.Add(new TunnelEntry(entry.Device, Intents.Mac(random.Next(200, 220)), Intents.Vtep(9)));
                break;
            case 8 when _neighbours.Count > 0:
                _neighbours.Remove(Pick(_neighbours.Keys, random));
                break;
            case 9 when _addresses.Count > 0:
                _lostRoutes.Add(new AddressRoute(Pick(_addresses, random), random.Next(2) == 0 ? RouteKind.Local : RouteKind.Unicast));
                break;
            case 10 when _routes.Count > 0:
                _routes.Remove(Pick(_routes.Keys, random));
                break;
            case 11 when _rules.Count > 0:
                _rules.Remove(Pick(_rules, random));
                break;
        }
    }

    private void RemoveRoutes(Func<RemoteRoute, bool> which)
    {
        foreach ((IPNetwork, uint) key in _routes.Where(r => which(r.Value)).Select(r => r.Key).ToList())
        {
            _routes.Remove(key);
        }
    }

    private static T Pick<T>(IEnumerable<T> all, Random random)
    {
        T[] items = [.. all];
        return items[random.Next(items.Length)];
    }

    private Link Require(string device, int? index = null)
    {
        Assert.True(_links.TryGetValue(device, out Link? link), $"step on {device}, which is not ours");
        if (index is not null)
        {
            Assert.Equal(_indexes[device], index);
        }

        return link!;
    }

    /// <summary>Returns a wanted device as it is after its creation.</summary>
    public static Link WithOwner(Link link) => link is Link.Tap { Owner: null } tap ? tap with { Owner = Link.Tap.Root } : link;

    private void Change(DataplaneStep.ChangeLink step)
    {
        if (step.From is null)
        {
            ForeignLink taken = Foreign.Single(f => f.Name == step.To.Name);
            Assert.True(taken.IsLooseTap);
            Foreign.Remove(taken);
            _indexes[step.To.Name] = step.Index;
            _links[step.To.Name] = WithOwner(step.To);
            _ports[step.To.Name] = new PortFlags(step.To.Name, true, false, false);
            return;
        }

        Link old = Require(step.To.Name, step.Index);
        if (step.To.Master is { } master)
        {
            Require(master);
        }

        if (old.Master != step.To.Master)
        {
            LeaveBridge(step.To.Name);
            _ports[step.To.Name] = new PortFlags(step.To.Name, true, false, false);
        }

        _links[step.To.Name] = step.To;
    }

    private void AcceptRouters(string setting, bool isDefault)
    {
        if (setting.Split('/') is [.., var device, "accept_ra"])
        {
            ChangeForeign(device, f => f with { AcceptsRouters = isDefault });
        }
    }

    private void ChangeForeign(string name, Func<ForeignLink, ForeignLink> change)
    {
        int at = Foreign.FindIndex(f => f.Name == name);
        Assert.True(at >= 0, $"step on {name}, which is not there");
        Foreign[at] = change(Foreign[at]);
    }

    private void SetOnBridge(BridgeEntry entry) =>
        _bridge[(Require(entry.Device).Master!, entry.Mac)] = entry;

    private void DeleteOnBridge(string port, PhysicalAddress mac)
    {
        (string, PhysicalAddress) key = (Require(port).Master!, mac);
        Assert.True(_bridge.TryGetValue(key, out BridgeEntry? entry) && entry.Device == port, "ENOENT");
        _bridge.Remove(key);
    }

    private void LeaveBridge(string port)
    {
        _ports.Remove(port);
        foreach ((string, PhysicalAddress) key in _bridge.Where(b => b.Value.Device == port).Select(b => b.Key).ToList())
        {
            _bridge.Remove(key);
        }
    }

    private void Remove(string device)
    {
        LeaveBridge(device);
        foreach (Link port in _links.Values.Where(l => l.Master == device).ToList())
        {
            LeaveBridge(port.Name);
            _links[port.Name] = port with { Master = null };
        }

        foreach (ForeignLink port in Foreign.Where(f => f.Master == device).ToList())
        {
            LeaveBridge(port.Name);
            ChangeForeign(port.Name, f => f with { Master = null });
        }

        _links.Remove(device);
        _indexes.Remove(device);
        _guests.Remove(device);
        _altNames.RemoveWhere(a => a.Device == device);
        _plain.RemoveWhere(e => e.Device == device);
        _addresses.RemoveWhere(a => a.Device == device);
        _lostRoutes.RemoveWhere(r => r.Address.Device == device);
        RemoveRoutes(r => r.Device == device || !_addresses.Any(a => a.Local.Equals(r.Source)));
        _tunnel.RemoveWhere(e => e.Device == device);
        foreach ((string, IPAddress) key in _neighbours.Keys.Where(k => k.Item1 == device).ToList())
        {
            _neighbours.Remove(key);
        }

        foreach (string path in _sysctls.Where(s => s.Value.Device == device).Select(s => s.Key).ToList())
        {
            _sysctls.Remove(path);
        }
    }
}
