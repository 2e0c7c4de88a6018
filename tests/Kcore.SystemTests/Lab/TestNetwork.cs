using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Lab;

/// <summary>An overlay and its guests. Disposing removes both.</summary>
internal sealed class TestNetwork : IAsyncDisposable
{
    private readonly NodeLan _lan;
    private readonly IReadOnlyList<LanNode> _members;

    /// <summary>Immutable, because tests also attach guests in parallel.</summary>
    private ImmutableList<Guest> _guests = [];

    private TestNetwork(NodeLan lan, IReadOnlyList<LanNode> members, string name, string subnet)
    {
        _lan = lan;
        _members = members;
        Name = name;
        Subnet = subnet;
    }

    public string Name { get; }

    /// <summary>The first three numbers of the subnet, for example 10.250.0.</summary>
    public string Subnet { get; }

    public uint Vni => VniOf(Name);

    public string Vxlan => $"vxlan{Vni}";

    public string Bridge => $"kbr-{Name}";

    public string Gateway => Subnet + ".1";

    private bool IsEncrypted { get; init; }

    /// <summary>The VNI of a name: 10000 + (djb2 hash modulo 6000). This second implementation detects mistakes in the daemon's formula.</summary>
    public static uint VniOf(string name)
    {
        uint hash = 5381;
        foreach (byte b in System.Text.Encoding.UTF8.GetBytes(name))
        {
            hash = unchecked((hash * 33) + b);
        }

        return 10000 + (hash % 6000);
    }

    /// <summary>Creates the overlay through the first member and waits until it is ready on every member.</summary>
    public static async Task<TestNetwork> CreateAsync(
        NodeLan lan, IReadOnlyList<LanNode> members, string name, string subnet, params IReadOnlyList<string> more)
    {
        TestNetwork network = new(lan, members, name, subnet) { IsEncrypted = more.Contains("wireguard") };
        (await members[0].KctlAsync(
            ["create", "network", name, "--gateway-ip", network.Gateway, "--internal-netmask", "255.255.255.0", "--type", "vxlan", .. more])).OrThrow();
        await network.ReadyAsync();
        return network;
    }

    /// <summary>The same network on other nodes, for a cluster that has grown. Dispose only the original network.</summary>
    public TestNetwork On(IReadOnlyList<LanNode> members) => new(_lan, members, Name, Subnet) { IsEncrypted = IsEncrypted };

    public Task<TimeSpan> ReadyAsync() => Until.SeenAsync(
        $"{Name} is programmed on {string.Join(", ", _members.Select(m => m.Name))}",
        async () =>
        {
            foreach (LanNode node in _members)
            {
                string? missing = await MissingOnAsync(node);
                if (missing is not null)
                {
                    return $"{node.Name}: {missing}";
                }
            }

            return null;
        });

    public async Task<Guest> AttachAsync(LanNode node, string name, params IReadOnlyList<string> more)
    {
        Guest guest = await _lan.AttachAsync(node, Name, name, more);
        ImmutableInterlocked.Update(ref _guests, g => g.Add(guest));
        return guest;
    }

    /// <summary>Records that a guest has moved, and removes its old namespace.</summary>
    public async Task MovedAsync(Guest before, Guest after)
    {
        ImmutableInterlocked.Update(ref _guests, g => g.Remove(before).Add(after));
        await _lan.RemoveGuestAsync(before);
    }

    public async Task DetachAsync(Guest guest)
    {
        await _lan.DetachAsync(guest);
        ImmutableInterlocked.Update(ref _guests, g => g.Remove(guest));
    }

    /// <summary>Waits until the tunnel entries of every member are exactly one for each peer and one for each remote NIC.</summary>
    public Task<TimeSpan> ForwardingIsExactAsync() => Until.SeenAsync(
        $"on every member, {Vxlan} has one flood entry per peer and one unicast entry per remote NIC, and nothing else",
        async () =>
        {
            foreach (LanNode node in _members)
            {
                FdbEntry[] expected =
                [
                    .. _members.Where(m => m != node).Select(m => new FdbEntry("00:00:00:00:00:00", m.Address)),
                    .. _guests.Where(g => g.Node != node).Select(g => new FdbEntry(g.Nic.Mac, g.Node.Address)),
                ];
                IReadOnlyList<FdbEntry> seen = await FdbEntry.OfAsync(node.Namespace, Vxlan);
                // Compare lists, not sets, so that a duplicate entry is a difference.
                if (!expected.OrderBy(e => e.ToString(), StringComparer.Ordinal).SequenceEqual(seen.OrderBy(e => e.ToString(), StringComparer.Ordinal)))
                {
                    return $"{node.Name}: expected [{string.Join("; ", expected.Select(Show))}], seen [{string.Join("; ", seen.Select(Show))}]";
                }
            }

            return null;
        });

    /// <summary>The kernel's index of the bridge, the tunnel and every port on each member. An index changes if a device is created again.</summary>
    public async Task<string> IndexesAsync()
    {
        List<string> lines = [];
        foreach (LanNode node in _members)
        {
            lines.AddRange((await Link.AllAsync(node.Namespace))
                .Where(l => l.Name == Bridge || l.Master == Bridge)
                .Select(l => $"{node.Name} {l.Name} {l.Index}"));
        }

        return string.Join('\n', lines.Order(StringComparer.Ordinal));
    }

    /// <summary>Detaches the guests, then deletes the network through the first member.</summary>
    public async Task DeleteAsync()
    {
        foreach (Guest guest in _guests)
        {
            await DetachAsync(guest);
        }

        (await _members[0].KctlAsync("delete", "network", Name)).OrThrow();
    }

    /// <summary>Removes what is left. Throws no exception, because it would hide the failure that ended the test early.</summary>
    public async ValueTask DisposeAsync()
    {
        await DeleteWhenFreeAsync();

        // The next test on these nodes may use the same names.
        await Task.WhenAll(_guests.Select(_lan.RemoveGuestAsync));
    }

    private async Task DeleteWhenFreeAsync()
    {
        // The first member may not know yet that another one has detached its guests.
        const int Attempts = 5, Refused = 4;
        for (int attempt = 1; await RemoveAsync() is { ExitCode: Refused } refusal; attempt++)
        {
            if (attempt == Attempts)
            {
                await Console.Error.WriteLineAsync(refusal.ToString());
                return;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200 * attempt));
        }
    }

    private async Task<KctlResult> RemoveAsync()
    {
        foreach (LanNode node in _members)
        {
            KctlResult nics = await node.KctlAsync("get", "nics", "-o", "json");
            if (nics.ExitCode == 0)
            {
                foreach (NicInfo nic in nics.Read(ApiJson.Default.ImmutableArrayNicInfo).Where(n => n.Network == Name && n.Node == node.Name))
                {
                    await node.KctlAsync("detach", "nic", nic.Name, "--network", Name);
                }
            }
        }

        return await _members[0].KctlAsync("delete", "network", Name);
    }

    private static string Show(FdbEntry e) => $"{e.Mac} dst {e.Destination}";

    private async Task<string?> MissingOnAsync(LanNode node)
    {
        IReadOnlyList<Link> links = await Link.AllAsync(node.Namespace);
        Link? bridge = links.FirstOrDefault(l => l.Name == Bridge);
        Link? tunnel = links.FirstOrDefault(l => l.Name == Vxlan);
        if (bridge is null || tunnel is null)
        {
            return $"devices are {string.Join(' ', links.Select(l => l.Name))}";
        }

        if (tunnel.Master != Bridge)
        {
            return $"{Vxlan} has master {tunnel.Master ?? "none"}";
        }

        IReadOnlyList<FdbEntry> fdb = await FdbEntry.OfAsync(node.Namespace, Vxlan);
        string[] peers = [.. _members.Where(m => m != node).Select(m => m.Address).Order(StringComparer.Ordinal)];
        string[] floods = [.. fdb.Where(e => e.IsFlood).Select(e => e.Destination).Order(StringComparer.Ordinal)];

        // The tunnels of an encrypted network lead to addresses in the mesh, which the cluster chooses.
        bool isInMesh = floods.Length == peers.Length && floods.All(f => f.StartsWith("100.127.", StringComparison.Ordinal));
        return (IsEncrypted ? isInMesh : peers.SequenceEqual(floods))
            ? null
            : $"flood entries go to [{string.Join(' ', floods)}], not to [{string.Join(' ', peers)}]";
    }
}
