using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dhcp;

/// <summary>Sends queries to the name servers of the host while guests use its resolver, and reports if none answers.</summary>
/// <param name="file">Stores <see cref="NameServerWatch.Answered"/>, so that a restart does not turn a failure into a warning.</param>
internal sealed class NameServerProber(JsonRecordFile<string[]> file, Published<IntendedState> intended, HomeNamespace home, TimeProvider time, ILogger logger)
    : HostReconciler("the check of the name servers", time, logger, _pace)
{
    private const int Port = 53;
    private const int HeaderBytes = 12;

    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    private NameServerWatch? _watch;
    private ImmutableArray<string> _stored = [];
    private Finding? _finding;

    public override IEnumerable<Finding> Findings => Volatile.Read(ref _finding) is { } found ? base.Findings.Append(found) : base.Findings;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        NameServerWatch watch = _watch ??= new NameServerWatch(_stored = [.. file.Read() ?? []]);

        // A change of the intent starts no probe, because it changes with every guest.
        bool hasGuests = intended.Current.Intent is { } intent && !ResolverKeeper.GatewaysOf(intent, []).IsEmpty;
        await ProbeAsync(watch, hasGuests ? ResolvConf.Read() : ResolvConf.Empty, token);
        Volatile.Write(ref _finding, watch.Finding);
        if (watch.Answered != _stored)
        {
            file.Write([.. watch.Answered]);
            _stored = watch.Answered;
        }

        read.Within(watch.IsInDoubt ? _timeout : _pace);
    }

    private async Task ProbeAsync(NameServerWatch watch, ResolvConf host, CancellationToken token)
    {
        foreach ((string path, ImmutableArray<string> servers) in NameServerWatch.ListsOf(host, () => ResolvConf.Read(ResolvConf.BehindStubPath)))
        {
            bool[] answers = await Task.WhenAll(servers.Select(server => AnswersAsync(server, token)));
            if (!answers.Contains(true))
            {
                watch.Missed(path, servers);
                return;
            }

            Array.ForEach([.. servers.Where((_, i) => answers[i])], watch.Heard);
        }

        watch.Clear();
    }

    /// <summary>
    /// Asks for the address of <c>localhost</c> (RFC 1035, section 4.1), which a server knows without the internet (RFC 6761, section 6.3). Every response
    /// counts, also a refusal, because the server of a LAN may serve only its own domain.
    /// </summary>
    private async Task<bool> AnswersAsync(string server, CancellationToken token)
    {
        byte[] query = [.. RandomNumberGenerator.GetBytes(2), 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 9, .. "localhost"u8, 0, 0, 1, 0, 1];
        byte[] response = new byte[512];
        int length = 0;
        try
        {
            var address = IPAddress.Parse(server);
            using Socket socket = home.Run(() => new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp));
            await TimeLimit.TryAsync(
                async limited =>
                {
                    await socket.ConnectAsync(address, Port, limited);
                    await socket.SendAsync(query, limited);
                    length = await socket.ReceiveAsync(response, limited);
                },
                _timeout,
                Time,
                token);
        }
        catch (Exception e) when (e is SocketException or FormatException)
        {
            // The port is closed, there is no route, or the device of a link-local address is missing.
        }

        return length >= HeaderBytes && response[0] == query[0] && response[1] == query[1] && response[2] >= 0x80;
    }
}
