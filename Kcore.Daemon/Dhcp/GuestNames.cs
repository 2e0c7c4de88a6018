using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// The names of all guests that this node knows, as lines of a hosts(5) file. Every guest has two names: <c>web-01.private.kcore.internal</c> and
/// <c>web-01</c>. If several networks have a guest with the same short name, dnsmasq answers with the address on the network of the guest that asks.
/// Containers can have aliases, which several of them may share.
/// </summary>
internal sealed class GuestNames
{
    /// <summary>
    /// The most addresses of one IP version in the name of a group. The time that dnsmasq needs to read them grows with the square of their number, and it answers nothing meanwhile.
    /// </summary>
    public const int GroupAddressesMax = 256;

    /// <summary>
    /// The number of lines in a part, which then has some 20,000 characters. The runtime collects much larger strings only together with all other objects, which takes long.
    /// </summary>
    private const int PartLines = 200;

    private Dictionary<string, Known> _networks = new(StringComparer.Ordinal);

    /// <param name="Lines">The lines with the name of the guest, without its aliases.</param>
    private readonly record struct Guest(string Name, IPAddress[] Addresses, string? Aliases, string Lines);

    /// <summary>The result for a network. There can be thousands of NICs, so only the lines of changed ones are computed again.</summary>
    private sealed record Known(ImmutableArray<object> Nics, Guest[] Guests, ImmutableArray<string> Parts);

    /// <summary>Returns the text in parts. Those of an unchanged network are the same objects.</summary>
    public ImmutableArray<string> Hosts(DataplaneIntent intent)
    {
        IEnumerable<(string Name, ImmutableArray<object> Nics)> networks =
        [
            .. (intent.Self.VxlanDisabled ? [] : intent.Overlays).Select(o => (o.Name, (ImmutableArray<object>)[.. o.LocalNics, .. o.RemoteNics])),
            .. intent.Locals.Where(l => l.Nat is not null).Select(l => (l.Name, (ImmutableArray<object>)[.. l.LocalNics])),
        ];
        _networks = networks.ToDictionary(n => n.Name, n => Of(n.Name, n.Nics), StringComparer.Ordinal);
        return [.. _networks.OrderBy(n => n.Key, StringComparer.Ordinal).SelectMany(n => n.Value.Parts), .. Groups(intent)];
    }

    /// <summary>The name of a group has the addresses of its running members, in an order that dnsmasq changes with each answer.</summary>
    private static IEnumerable<string> Groups(DataplaneIntent intent) => Parts(
        from members in intent.Groups.Names.GroupBy(n => (n.Group, n.Address.AddressFamily), n => n.Address)
        from address in Some([.. members], (uint)intent.Self.Uid.GetHashCode()).Distinct()
        select $"{address} {DerivedNames.GroupName(members.Key.Group)}\n");

    /// <summary>Each node takes another part of a large group, so that the clients of all nodes together spread over all members.</summary>
    private static IEnumerable<IPAddress> Some(IPAddress[] all, uint first) =>
        all.Length <= GroupAddressesMax ? all : Enumerable.Range(0, GroupAddressesMax).Select(i => all[(first + i) % all.Length]);

    private static IEnumerable<string> Parts(IEnumerable<string> lines) => lines.Chunk(PartLines).Select(part => string.Concat(part));

    private Known Of(string network, ImmutableArray<object> nics)
    {
        Known? last = _networks.GetValueOrDefault(network);
        var change = new ListChange<object>(last?.Nics ?? [], nics);
        if (last is not null && change.Parts.IsEmpty)
        {
            return last;
        }

        string domain = DerivedNames.Domain(network);
        Guest[] guests = change.Renew<Guest>(last?.Guests, nic => nic switch
        {
            LocalNicIntent here => Of(domain, here.Name, here.Aliases, here.Address, here.Used6),
            RemoteNicIntent there => Of(domain, there.Name, there.Aliases, there.Address, there.Used6),
            _ => throw new ArgumentOutOfRangeException(nameof(nics)),
        });
        return new Known(nics, guests, [.. Parts(guests.Select(g => g.Lines).Concat(Aliases(guests, domain)))]);
    }

    private static Guest Of(string domain, string name, string? aliases, params IPAddress?[] addresses)
    {
        IPAddress[] known = [.. addresses.OfType<IPAddress>()];
        return new Guest(name, known, aliases, string.Concat(known.Select(a => Line(a, name, domain))));
    }

    /// <summary>Returns the lines of the aliases. An alias must not lead to another address than the guest that has this name.</summary>
    private static IEnumerable<string> Aliases(Guest[] guests, string domain)
    {
        Guest[] aliased = Array.FindAll(guests, g => g.Aliases is not null);
        HashSet<string> names = new(aliased.Length == 0 ? [] : guests.Select(g => g.Name), StringComparer.OrdinalIgnoreCase);
        return from guest in aliased
               from alias in guest.Aliases!.Split(' ')
               where ObjectName.IsValid(alias) && !names.Contains(alias)
               from address in guest.Addresses
               select Line(address, alias, domain);
    }

    /// <summary>While a NIC moves, both nodes have it. dnsmasq ignores the second of two equal lines.</summary>
    private static string Line(IPAddress address, string name, string domain) => $"{address} {name}.{domain} {name}\n";
}
