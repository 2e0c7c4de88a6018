using System.Collections.Immutable;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dhcp;

/// <summary>The wanted state of one dnsmasq process.</summary>
internal abstract record DnsmasqServer
{
    /// <summary>The name for logs, such as <c>DHCP server of network lan</c>.</summary>
    public abstract string Title { get; }

    /// <summary>The name under which repairs of this server are recorded.</summary>
    public abstract string RepairedObject { get; }

    /// <summary>The network that it serves. Empty if it serves the whole node.</summary>
    public abstract string Network { get; init; }

    /// <summary>The UDP port on which it answers.</summary>
    public abstract int Port { get; }

    /// <summary>The parts of the file that dnsmasq reads again on SIGHUP. Empty if there is no such file.</summary>
    public virtual ImmutableArray<string> Hosts => [];

    /// <summary>The text of the file with the settings that come from the host. dnsmasq reads it again without a restart.</summary>
    public abstract string Settings { get; }

    /// <summary>The attachments whose NICs have a reserved address.</summary>
    public virtual ImmutableHashSet<string> Attachments => [];

    /// <summary>Returns the complete configuration. dnsmasq does not read the host's own configuration.</summary>
    /// <param name="user">The user to run as. Null selects the default of dnsmasq, which is an unprivileged user.</param>
    public abstract string Configuration(DnsmasqFiles files, string? user);

    /// <param name="configuration">The path of the configuration. To stop the program, the version in the file name does not matter.</param>
    public abstract ProgramDescription Describe(string configuration);

    /// <summary>Returns the lines of the lease file that must be removed before a start.</summary>
    public virtual IEnumerable<string> StaleLeases(IEnumerable<string> leases) => [];
}
