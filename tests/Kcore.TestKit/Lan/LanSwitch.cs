using System.Globalization;
using System.Security.Cryptography;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Lan;

/// <summary>
/// A namespace with a bridge, and the other namespaces and the files of its LAN. All names have a random part, so that test runs do not
/// collide. If a run was killed, `./dev test` removes its LANs: the file <c>owner</c> has the id of the process that created each.
/// </summary>
/// <param name="bridge">The name of the bridge.</param>
public sealed class LanSwitch(string bridge) : IAsyncDisposable
{
    private const string Resolvers = "/etc/netns";

    private readonly string _id = RandomNumberGenerator.GetHexString(6, lowercase: true);
    private readonly List<string> _namespaces = [];
    private readonly Lock _lock = new();

    public string Namespace => NameOf("sw");

    /// <summary>A directory for files of a test. It is removed with the LAN.</summary>
    public string Folder => Path.Combine(Path.GetTempPath(), $"kcore-lan-{_id}");

    public async Task CreateAsync()
    {
        Directory.CreateDirectory(Folder);
        await File.WriteAllLinesAsync(Path.Combine(Folder, "owner"), [Environment.ProcessId.ToString(CultureInfo.InvariantCulture)]);
        await AddNamespaceAsync("sw");

        // Without a querier, multicast snooping may lose multicast. Without a fixed MAC, the bridge takes that of its lowest port, and
        // neighbours cannot reach it for half a minute after a host is added or removed.
        await Netns.IpAsync(Namespace, "link", "add", bridge, "address", "02:6c:61:6e:00:01", "type", "bridge", "mcast_snooping", "0");
        await Netns.IpAsync(Namespace, "link", "set", bridge, "up");
    }

    /// <summary>Adds a namespace as the kernel creates it, and returns its full name.</summary>
    public async Task<string> AddNamespaceAsync(string name)
    {
        lock (_lock)
        {
            _namespaces.Add(NameOf(name));
        }

        await Command.OutputAsync("ip", "netns", "add", NameOf(name));
        return NameOf(name);
    }

    /// <summary>Kills every process in the namespace and removes it.</summary>
    public async Task RemoveNamespaceAsync(string netns)
    {
        await Netns.DeleteAsync(netns);
        lock (_lock)
        {
            _namespaces.Remove(netns);
        }
    }

    /// <summary>Gives a namespace a NIC that is down and has no address.</summary>
    public async Task ConnectAsync(string netns, string nic, string port)
    {
        await Netns.IpAsync(Namespace, "link", "add", port, "type", "veth", "peer", "name", nic, "netns", netns);
        await Netns.IpAsync(Namespace, "link", "set", port, "master", bridge, "up");
    }

    /// <summary>Gives a namespace the NIC eth0 with an address in a /24, on the port p1, p2, … of the switch.</summary>
    public async Task ConnectHostAsync(string netns, int number, string address)
    {
        await ConnectAsync(netns, "eth0", $"p{number}");
        await Netns.IpAsync(netns, "link", "set", "eth0", "up");
        await Netns.IpAsync(netns, "addr", "add", $"{address}/24", "dev", "eth0");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (string netns in _namespaces.AsEnumerable().Reverse().ToArray())
        {
            await RemoveNamespaceAsync(netns);
        }

        // The daemons give the namespaces of guests a name server there, and remove it only with the NIC.
        string[] resolvers = Directory.Exists(Resolvers) ? Directory.GetDirectories(Resolvers, NameOf("*")) : [];
        foreach (string directory in resolvers.Append(Folder).Where(Directory.Exists))
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private string NameOf(string name) => $"kl{_id}-{name}";
}
