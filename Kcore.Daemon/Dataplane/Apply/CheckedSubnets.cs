using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// Stores the subnets whose gateway address this host has had. They have passed the check for name servers, so a name server in one of them was configured
/// later and on purpose. After a reboot, the kernel no longer shows this. The file is written by this loop, so that a slow disk delays no pass.
/// </summary>
internal sealed class CheckedSubnets(JsonRecordFile<string[]> file, TimeProvider time, ILogger logger)
    : HostReconciler("the list of checked subnets", time, logger)
{
    /// <summary>How long changes are collected, so that one flush stores many networks.</summary>
    private static readonly TimeSpan Collecting = TimeSpan.FromSeconds(5);

    private readonly Published<ImmutableHashSet<IPNetwork>> _known = new(Load(file));

    /// <summary>Adds the subnets of present addresses, and removes those that no network has any more. Only the data plane may call this.</summary>
    /// <returns>All checked subnets.</returns>
    public ImmutableHashSet<IPNetwork> Update(DesiredState desired, IEnumerable<InterfaceAddress> present)
    {
        HashSet<IPNetwork> now = [.. _known.Current, .. SubnetsOf(present)];
        now.IntersectWith(desired.DeletionsHeldBack is null ? SubnetsOf(desired.Addresses.Select(a => a.Value)) : now);
        if (!now.SetEquals(_known.Current))
        {
            _known.Replace([.. now]);
        }

        return _known.Current;
    }

    /// <summary>Adds the subnets of present addresses. Only the data plane may call this.</summary>
    public void Add(IEnumerable<InterfaceAddress> present)
    {
        if (!_known.Current.IsSupersetOf(SubnetsOf(present)))
        {
            _known.Replace(_known.Current.Union(SubnetsOf(present)));
        }
    }

    /// <exception cref="IOException">The file cannot be written.</exception>
    internal void Save(ImmutableHashSet<IPNetwork> subnets)
    {
        if (!subnets.SetEquals(Load(file)))
        {
            file.Write(subnets.IsEmpty ? null : [.. subnets.Select(s => s.ToString()).Order(StringComparer.Ordinal)]);
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        // A daemon that stops writes the file at once.
        await Task.Delay(Collecting, Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Save(read.Read(_known));
    }

    private static IEnumerable<IPNetwork> SubnetsOf(IEnumerable<InterfaceAddress> addresses) =>
        addresses.Where(a => a.Local.AddressFamily == AddressFamily.InterNetwork).Select(a => Subnets.Of(a.Local, a.PrefixLength));

    private static ImmutableHashSet<IPNetwork> Load(JsonRecordFile<string[]> file) =>
        [.. (file.Read() ?? []).SelectMany(text => IPNetwork.TryParse(text, out IPNetwork subnet) ? [subnet] : Array.Empty<IPNetwork>())];
}
