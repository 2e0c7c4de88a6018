using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dhcp;

/// <summary>
/// The DNS resolver for the guests of this node. It knows the names of all guests and forwards all other queries to the host's name servers.
/// </summary>
/// <param name="Bridges">
/// The bridges on whose gateway addresses the resolver answers. Never empty, because dnsmasq would then answer on all addresses.
/// </param>
/// <param name="Servers">The host's name servers.</param>
/// <param name="Generation">See <see cref="NameFiles.Generation"/>.</param>
internal sealed record DnsResolver(ImmutableArray<string> Bridges, ImmutableArray<string> Servers, string Generation) : DnsmasqServer
{
    /// <summary>The prefix of the names of its files.</summary>
    public const string Name = "resolver";

    public override string Network { get; init; } = "";

    public override int Port => 53;

    public override string Title => "DNS resolver";

    public override string RepairedObject => "dns resolver";

    /// <summary>dnsmasq watches this file. It does not get the host's own file, because it would follow a link only at its start.</summary>
    public override string Settings => string.Concat(Servers.Select(server => $"nameserver {server}\n"));

    /// <summary>Describes the program without a particular configuration, which is enough to stop it.</summary>
    public static ProgramDescription Describe(DnsmasqFiles files) => DescribeWith(files.ConfigurationOf(Name, ""));

    public override ProgramDescription Describe(string configuration) => DescribeWith(configuration);

    /// <remarks>
    /// With bind-dynamic, other programs can use port 53 on all other addresses. If the host's name server forwards to this resolver, dns-loop-detect breaks
    /// the loop. With domain-needed, names without a dot are answered here, so no server outside learns the names of guests. With expand-hosts, each
    /// short name also exists in the domain of all guests (<see cref="Dataplane.Hosts.ResolvConf.GuestSearch"/>).
    /// Without no-negcache, a reverse lookup before the start of a guest would hide its name, because a new name does not clear the cache.
    /// </remarks>
    public override string Configuration(DnsmasqFiles files, string? user)
    {
        StringBuilder text = new("# Name server of the guests of this node. Written by kcored.\n");
        _ = user is null ? text : text.Append(CultureInfo.InvariantCulture, $"user={user}\n");
        foreach (string bridge in Bridges)
        {
            text.Append(CultureInfo.InvariantCulture, $"interface={bridge}\n");
        }

        return text.Append(CultureInfo.InvariantCulture, $"""
            except-interface=lo
            bind-dynamic
            no-hosts
            # Generation {Generation}
            hostsdir={files.NamesOf(Name)}
            no-negcache
            local=/{DerivedNames.GuestDomain}/
            domain={DerivedNames.GuestDomain}
            expand-hosts
            domain-needed
            localise-queries
            resolv-file={files.SettingsOf(Name)}
            dns-loop-detect
            pid-file=
            log-facility={files.LogOf(Name)}

            """).ToString();
    }

    private static ProgramDescription DescribeWith(string configuration) => Dnsmasq.Describe("kcore-dns.service", "Kcore DNS resolver of this node", configuration);
}
