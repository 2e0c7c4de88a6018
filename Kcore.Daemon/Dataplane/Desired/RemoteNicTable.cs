using System.Collections;
using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using System.Runtime.CompilerServices;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>The NICs of an overlay on other nodes, ordered by name and node. Immutable. Tables with the same NICs are equal.</summary>
[CollectionBuilder(typeof(RemoteNicTable), nameof(Of))]
internal sealed class RemoteNicTable : IReadOnlyCollection<RemoteNicIntent>, IEquatable<RemoteNicTable>
{
    private readonly KeyedTable<Key, RemoteNicIntent> _nics;

    // The number of NICs with each MAC and with each address.
    private readonly ImmutableDictionary<object, int> _users;

    private RemoteNicTable(KeyedTable<Key, RemoteNicIntent> nics, ImmutableDictionary<object, int> users) =>
        (_nics, _users) = (nics, users);

    public static RemoteNicTable Empty { get; } = new(KeyedTable<Key, RemoteNicIntent>.Empty, []);

    public int Count => _nics.Count;

    public static RemoteNicTable Of(ReadOnlySpan<RemoteNicIntent> nics)
    {
        if (nics.IsEmpty)
        {
            return Empty;
        }

        var table = KeyedTable<Key, RemoteNicIntent>.Of(nics.ToArray(), KeyOf);
        return new(table, ImmutableDictionary.CreateRange(table.Values.SelectMany(ClaimsOf).CountBy(claim => claim)));
    }

    public RemoteNicTable With(RemoteNicIntent nic) => Set(KeyOf(nic), nic);

    public RemoteNicTable Without(RemoteNicIntent nic) => Set(KeyOf(nic), null);

    public IEnumerable<RemoteNicIntent> Named(string name) => _nics.Range(key => string.CompareOrdinal(key.Name, name));

    public int CountWith(PhysicalAddress mac) => _users.GetValueOrDefault(mac);

    public int CountWith(IPAddress address) => _users.GetValueOrDefault(address);

    /// <summary>Returns the changed NICs, without a visit of the others. A NIC that has moved is removed and added.</summary>
    public IEnumerable<(RemoteNicIntent? Old, RemoteNicIntent? New)> ChangesSince(RemoteNicTable earlier) =>
        _nics.ChangesSince(earlier._nics).Select(row => (row.Old, row.New));

    public bool Equals(RemoteNicTable? other) => other is not null && _nics.OrSame(other._nics) == other._nics;

    public override bool Equals(object? obj) => Equals(obj as RemoteNicTable);

    public override int GetHashCode() => Count;

    public IEnumerator<RemoteNicIntent> GetEnumerator() => _nics.Values.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private RemoteNicTable Set(Key key, RemoteNicIntent? nic)
    {
        ImmutableDictionary<object, int> users = Counted(_users, _nics.Find(key), -1);
        return new(_nics.With(key, nic), Counted(users, nic, 1));
    }

    private static ImmutableDictionary<object, int> Counted(ImmutableDictionary<object, int> users, RemoteNicIntent? nic, int step)
    {
        foreach (object claim in nic is null ? [] : ClaimsOf(nic))
        {
            int count = users.GetValueOrDefault(claim) + step;
            users = count == 0 ? users.Remove(claim) : users.SetItem(claim, count);
        }

        return users;
    }

    private static object[] ClaimsOf(RemoteNicIntent nic) => [nic.Mac, nic.Address];

    private static Key KeyOf(RemoteNicIntent nic) => new(nic.Name, nic.NodeName, nic.Mac);

    private readonly record struct Key(string Name, string Node, PhysicalAddress Mac) : IComparable<Key>
    {
        public int CompareTo(Key other)
        {
            int order = Name == other.Name ? string.CompareOrdinal(Node, other.Node) : string.CompareOrdinal(Name, other.Name);
            return order == 0 && !Mac.Equals(other.Mac) ? string.CompareOrdinal(Mac.ToString(), other.Mac.ToString()) : order;
        }
    }
}
