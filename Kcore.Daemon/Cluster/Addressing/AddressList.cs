using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>Addresses of a host. Two lists with the same content are equal.</summary>
internal sealed record AddressList(ImmutableArray<IPAddress> All)
{
    /// <summary>The largest number of addresses, so that the fact about a node stays small.</summary>
    public const int Max = 32;

    public static AddressList Empty { get; } = new([]);

    public AddressList Ipv4() => new([.. All.Where(a => a.AddressFamily == AddressFamily.InterNetwork)]);

    public bool Equals(AddressList? other) => other is not null && All.SequenceEqual(other.All);

    public override int GetHashCode() => All.Length;

    public override string ToString() => string.Join(' ', All);
}
