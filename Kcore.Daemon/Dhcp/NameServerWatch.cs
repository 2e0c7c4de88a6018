using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Dhcp;

/// <summary>Decides from the results of probes whether the name servers of the host are dead. This class does no I/O.</summary>
/// <param name="answered">The servers that have answered before, also to an earlier daemon.</param>
internal sealed class NameServerWatch(ImmutableArray<string> answered)
{
    /// <summary>The number of probes in a row without an answer after which the servers are reported.</summary>
    public const int SilentProbes = 3;

    private const int AnsweredMax = 32;

    private ImmutableArray<string> _silent = [];
    private int _misses;

    /// <summary>The same object instance as long as nothing changes.</summary>
    public ImmutableArray<string> Answered { get; private set; } = answered;

    /// <summary>True if the last probe was not answered, and more probes are needed to be sure.</summary>
    public bool IsInDoubt => _misses is > 0 and < SilentProbes;

    /// <summary>Servers that have never answered are only a warning, because a host without a way out often has a stale file.</summary>
    public Finding? Finding { get; private set; }

    /// <summary>
    /// Returns the lists of servers to probe. One server of each list must answer. systemd-resolved answers also if its own servers are dead, so these are
    /// probed too.
    /// </summary>
    public static IEnumerable<(string Path, ImmutableArray<string> Servers)> ListsOf(ResolvConf host, Func<ResolvConf> behindStub) =>
        new (string Path, ImmutableArray<string> Servers)[]
        {
            (ResolvConf.HostPath, host.Servers),
            (ResolvConf.BehindStubPath, host.Servers is [ResolvConf.Stub] ? behindStub().Servers : []),
        }.Where(list => !list.Servers.IsEmpty);

    /// <summary>Records that a server has answered.</summary>
    public void Heard(string server) =>
        Answered = Answered.Contains(server) ? Answered : [.. Answered.TakeLast(AnsweredMax - 1), server];

    /// <summary>Records that each list has a server that answers, or that there is nothing to probe.</summary>
    public void Clear() => (_misses, Finding) = (0, null);

    /// <summary>Records that no server of a list has answered.</summary>
    public void Missed(string path, ImmutableArray<string> servers)
    {
        (_misses, _silent) = (servers.SequenceEqual(_silent) ? Math.Min(_misses + 1, SilentProbes) : 1, servers);
        Finding = _misses < SilentProbes ? null : FindingKinds.NameServersSilent.For(
            $"guests resolve no names outside of the cluster: no name server in {path} answers ({string.Join(", ", servers)})",
            Remedy.Run($"cat {path}")) with
        {
            Severity = servers.Any(Answered.Contains) ? Severity.Failure : Severity.Warning,
        };
    }
}
