using System.Collections.Immutable;
using System.Net;
using System.Text;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// The names of all guests that this node knows, as lines of hosts(5) files. Every guest has two names:
/// <c>web-01.private.kcore.internal</c> and <c>web-01</c>. If several networks have a guest with the same short name, dnsmasq answers
/// with the address on the network of the guest that asks. Containers can have aliases, which several of them may share.
/// </summary>
/// <remarks>An update visits only the changed NICs. Its result must equal that of a new object with the same intent.</remarks>
internal sealed class GuestNames
{
    /// <summary>
    /// The most addresses of one IP version in the name of a group. The time that dnsmasq needs to read them grows with the square of
    /// their number, and it answers nothing meanwhile.
    /// </summary>
    public const int GroupAddressesMax = 256;

    private readonly Dictionary<string, Network> _networks = new(StringComparer.Ordinal);
    private ImmutableArray<(string Group, IPAddress Address)> _members = [];
    private HashSet<HostLine> _groupLines = [];
    private string _node = "";
    private long _updates;

    public HostsTable Table { get; } = new();

    public void Update(DataplaneIntent intent)
    {
        _updates++;
        int present = 0;
        foreach (OverlayIntent overlay in intent.Self.VxlanDisabled ? [] : intent.Overlays)
        {
            Update(overlay.Name, overlay.LocalNics, overlay.RemoteNics);
            present++;
        }

        foreach (LocalNetworkIntent local in intent.Locals.Where(l => l.Nat is not null))
        {
            Update(local.Name, local.LocalNics, RemoteNicTable.Empty);
            present++;
        }

        if (present != _networks.Count)
        {
            RemoveAbsentNetworks();
        }

        UpdateGroups(intent);
    }

    private void Update(string name, ImmutableArray<LocalNicIntent> local, RemoteNicTable remote)
    {
        if (!_networks.TryGetValue(name, out Network? network))
        {
            _networks[name] = network = new Network(DerivedNames.Domain(name), Table);
        }

        network.Update(local, remote);
        network.LastUpdate = _updates;
    }

    private void RemoveAbsentNetworks()
    {
        foreach ((string name, Network network) in _networks.Where(n => n.Value.LastUpdate != _updates).ToArray())
        {
            network.Update([], RemoteNicTable.Empty);
            _networks.Remove(name);
        }
    }

    /// <summary>The name of a group has the addresses of its running members, in an order that dnsmasq changes with each answer.</summary>
    private void UpdateGroups(DataplaneIntent intent)
    {
        ImmutableArray<(string Group, IPAddress Address)> members = intent.Groups.Names;
        string node = intent.Self.Uid.ToString();
        bool isSame = node == _node && (members == _members || members.SequenceEqual(_members));
        (_members, _node) = (members, node);
        if (isSame)
        {
            return;
        }

        HashSet<HostLine> lines =
        [
            .. from family in members.Distinct().GroupBy(n => (n.Group, n.Address.AddressFamily), n => n.Address)
               let name = DerivedNames.GroupName(family.Key.Group)
               from address in Some(family, node)
               select new HostLine(address, HostLineKind.Group, name),
        ];
        foreach (HostLine line in _groupLines.Except(lines))
        {
            Table.Count(line, -1);
        }

        foreach (HostLine line in lines.Except(_groupLines))
        {
            Table.Count(line, 1);
        }

        _groupLines = lines;
    }

    /// <summary>
    /// Each node takes another part of a large group, so that the clients of all nodes together spread over all members.
    /// The rank of an address does not depend on the others, so a new member replaces at most one.
    /// </summary>
    private static IEnumerable<IPAddress> Some(IEnumerable<IPAddress> all, string node)
    {
        uint seed = HostsTable.Hash(Encoding.UTF8.GetBytes(node), 0);
        return all.OrderBy(address => HostsTable.Hash(address.GetAddressBytes(), seed)).Take(GroupAddressesMax);
    }

    /// <summary>The guests of one network. A step is 1 for an added guest, and -1 for a removed one.</summary>
    private sealed class Network(string domain, HostsTable table)
    {
        // The number of NICs with each name. While a NIC moves, both nodes have it.
        private readonly Dictionary<string, int> _owners = new(StringComparer.OrdinalIgnoreCase);

        // The lines of each alias. They are in the table only while no guest has this name, so that the name leads only to that guest.
        private readonly Dictionary<string, Dictionary<HostLine, int>> _aliases = new(StringComparer.OrdinalIgnoreCase);
        private ImmutableArray<LocalNicIntent> _local = [];
        private RemoteNicTable _remote = RemoteNicTable.Empty;

        public long LastUpdate { get; set; }

        public void Update(ImmutableArray<LocalNicIntent> local, RemoteNicTable remote)
        {
            if (local != _local)
            {
                var change = new ListChange<LocalNicIntent>(_local, local);
                foreach (LocalNicIntent nic in change.New)
                {
                    Count(nic.Name, nic.Aliases, [nic.Address, nic.Used6], 1);
                }

                foreach (LocalNicIntent nic in change.Old)
                {
                    Count(nic.Name, nic.Aliases, [nic.Address, nic.Used6], -1);
                }
            }

            if (!ReferenceEquals(remote, _remote))
            {
                foreach ((RemoteNicIntent? old, RemoteNicIntent? now) in remote.ChangesSince(_remote))
                {
                    Count(now, 1);
                    Count(old, -1);
                }
            }

            (_local, _remote) = (local, remote);
        }

        private void Count(RemoteNicIntent? nic, int step)
        {
            if (nic is not null)
            {
                Count(nic.Name, nic.Aliases, [nic.Address, nic.Used6], step);
            }
        }

        private void Count(string name, string? aliases, IPAddress?[] addresses, int step)
        {
            if (HostsTable.CountIn(_owners, name, step) && _aliases.TryGetValue(name, out Dictionary<HostLine, int>? hidden))
            {
                foreach (HostLine line in hidden.Keys)
                {
                    table.Count(line, -step);
                }
            }

            string[] validAliases = Array.FindAll(aliases?.Split(' ') ?? [], ObjectName.IsValid);
            foreach (IPAddress address in addresses.OfType<IPAddress>())
            {
                table.Count(new HostLine(address, HostLineKind.Guest, NamesOf(name)), step);
                foreach (string alias in validAliases)
                {
                    CountAlias(alias, new HostLine(address, HostLineKind.Alias, NamesOf(alias)), step);
                }
            }
        }

        private void CountAlias(string alias, HostLine line, int step)
        {
            if (!_aliases.TryGetValue(alias, out Dictionary<HostLine, int>? lines))
            {
                _aliases[alias] = lines = [];
            }

            if (HostsTable.CountIn(lines, line, step) && !_owners.ContainsKey(alias))
            {
                table.Count(line, step);
            }

            if (lines.Count == 0)
            {
                _aliases.Remove(alias);
            }
        }

        private string NamesOf(string name) => $"{name}.{domain} {name}";
    }
}
