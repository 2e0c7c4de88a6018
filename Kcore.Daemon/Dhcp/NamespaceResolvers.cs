using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// Gives the named network namespaces of guests a resolv.conf(5), so that they use the resolver of this node and find other guests by their short names.
/// <c>ip netns exec</c> shows the file <c>/etc/netns/NAME/resolv.conf</c> to a program as <c>/etc/resolv.conf</c>. Files of other programs and users are left
/// unchanged.
/// </summary>
internal sealed class NamespaceResolvers(string directory)
{
    public const string Directory = "/etc/netns";

    private const string Namespaces = "/run/netns/";
    private const string FileName = "resolv.conf";

    private Dictionary<string, string>? _written;
    private DataplaneIntent? _keptFor;
    private ImmutableArray<string> _search = [];

    // The NICs of each network.
    private ImmutableArray<LocalNicIntent>[] _nics = [];

    /// <param name="search">The domains that follow those of the networks.</param>
    /// <param name="look">Also check files that this object has not changed.</param>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public void Keep(DataplaneIntent intent, ImmutableArray<string> search, bool look)
    {
        look |= !search.SequenceEqual(_search);
        _search = search;
        if (!look && ReferenceEquals(intent, _keptFor))
        {
            return;
        }

        // Most changes concern NICs without a namespace, of which there can be thousands.
        ImmutableArray<LocalNicIntent>[] nics = [.. Networks(intent).Select(n => n.Nics).Where(list => !list.IsEmpty)];
        if (!look && _written is not null && _nics.Length == nics.Length && !_nics.Zip(nics, ChangesNamespaces).Contains(true))
        {
            (_keptFor, _nics) = (intent, nics);
            return;
        }

        string mark = $"# Written by kcored on node {intent.Self.Uid} for the NICs of this namespace.\n";
        var wanted = Wanted(intent).ToDictionary(n => n.Namespace, n => mark + n.Text, StringComparer.Ordinal);
        if (_written is { } before && !look && before.Count == wanted.Count && wanted.All(w => before.GetValueOrDefault(w.Key) == w.Value))
        {
            (_keptFor, _nics) = (intent, nics);
            return;
        }

        foreach ((string ns, string text) in wanted)
        {
            string path = Path.Combine(directory, ns, FileName);
            if (DnsmasqFiles.Read(path) is not { } present || (present.StartsWith(mark, StringComparison.Ordinal) && present != text))
            {
                System.IO.Directory.CreateDirectory(Path.Combine(directory, ns));
                File.WriteAllText(path, text);
            }
        }

        if (intent.Self.DeletionsHeldBack is null && System.IO.Directory.Exists(directory))
        {
            foreach (string folder in System.IO.Directory.EnumerateDirectories(directory).Where(d => !wanted.ContainsKey(Path.GetFileName(d))))
            {
                Remove(folder, mark);
            }
        }

        (_written, _keptFor, _nics) = (wanted, intent, nics);
    }

    private static bool ChangesNamespaces(ImmutableArray<LocalNicIntent> before, ImmutableArray<LocalNicIntent> now)
    {
        var change = new ListChange<LocalNicIntent>(before, now);
        return Array.Exists<LocalNicIntent>([.. change.Old, .. change.New], n => NameOf(n) is not null);
    }

    private static void Remove(string folder, string mark)
    {
        string path = Path.Combine(folder, FileName);
        if (DnsmasqFiles.Read(path)?.StartsWith(mark, StringComparison.Ordinal) == true)
        {
            File.Delete(path);
            if (!System.IO.Directory.EnumerateFileSystemEntries(folder).Any())
            {
                System.IO.Directory.Delete(folder);
            }
        }
    }

    /// <summary>Returns the namespaces of guests, each with the gateway of its first NIC as name server and the domains of all its networks.</summary>
    private IEnumerable<(string Namespace, string Text)> Wanted(DataplaneIntent intent) => Networks(intent)
        .OrderBy(n => n.Network, StringComparer.Ordinal)
        .SelectMany(n => n.Nics.Where(nic => NameOf(nic) is not null).Select(nic => (Namespace: NameOf(nic)!, n.Network, nic.Gateway)))
        .GroupBy(n => n.Namespace, StringComparer.Ordinal)
        .Select(g => (g.Key, Text(g.First().Gateway, g.Select(n => n.Network).Distinct(StringComparer.Ordinal))));

    private static IEnumerable<(string Network, ImmutableArray<LocalNicIntent> Nics)> Networks(DataplaneIntent intent) =>
    [
        .. intent.Self.VxlanDisabled ? [] : intent.Overlays.Select(o => (o.Name, o.LocalNics)),
        .. intent.Locals.Where(l => l is { Nat: not null, Conflict: null }).Select(l => (l.Name, l.LocalNics)),
    ];

    private string Text(IPAddress gateway, IEnumerable<string> networks) =>
        $"search {string.Join(' ', networks.Select(DerivedNames.Domain).Concat(_search))}\nnameserver {gateway}\n";

    private static string? NameOf(LocalNicIntent nic) =>
        nic is { Arriving: false, Attachment: NicAttachment.Netns { Path: var path } } && path.StartsWith(Namespaces, StringComparison.Ordinal) && !path[Namespaces.Length..].Contains('/')
            ? path[Namespaces.Length..]
            : null;
}
