using Kcore.Daemon.Programs;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dhcp;

/// <summary>Starts and stops dnsmasq processes.</summary>
internal static class Dnsmasq
{
    /// <summary>How long a port of another DNS or DHCP server must have been free before kcored uses it. Such a server restarts within seconds.</summary>
    public static readonly TimeSpan PortRest = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan _end = TimeSpan.FromSeconds(5);

    /// <summary>Describes a server. A running process is recognised by its directory and name, whatever version of the configuration it uses.</summary>
    public static ProgramDescription Describe(string unit, string description, string configuration) => new(
        unit,
        description,
        ProgramPath.Find("dnsmasq") ?? "dnsmasq",
        ["--keep-in-foreground", ServerProcess.ConfigurationFlag + configuration])
    {
        UnitLines = ["StartLimitIntervalSec=0"],
        ServiceLines = ["Restart=always", "RestartSec=500ms", .. UnitText.Hardening],
        ReportsStart = true,
        Recognises = commandLine => ServerProcess.ConfigurationOf(commandLine) is { } running
            && Path.GetDirectoryName(running) == Path.GetDirectoryName(configuration)
            && ServerProcess.NameOf(running) == ServerProcess.NameOf(configuration),
    };

    /// <param name="running">Known processes to end as well, because the other kind of supervisor may have started them.</param>
    public static async Task StopAsync(IProgramSupervisor supervisor, ProgramDescription program, IEnumerable<ServerProcess> running, CancellationToken token)
    {
        _ = await supervisor.StopAsync(program, _end, token);
        foreach (ServerProcess process in running)
        {
            process.End();
        }
    }
}
