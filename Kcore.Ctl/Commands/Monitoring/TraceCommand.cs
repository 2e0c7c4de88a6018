using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Monitoring;

/// <summary>Shows where the packets of a connection end.</summary>
internal static class TraceCommand
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string> from = new("FROM") { Description = "the guest, node or address that connects" };
        Argument<string> to = new("TO")
        {
            Description = "a guest, node or address, with :PORT or :PORT/udp. Without a port, the probe is a ping",
        };
        Option<bool> ipv6 = new("--ipv6", "-6") { Description = "use the IPv6 addresses of guests" };
        var command = new CommandWithExamples(
            "trace",
            "Send probes along a connection, and show where they end. Exit code 9: it does not work.",
            "kctl trace web-01 db-01:5432",
            "kctl trace web-01 192.0.2.53:53/udp",
            "kctl trace 192.168.1.50 node-a:8080") { from, to, ipv6 };
        return command.Does(open, (parsed, session) =>
        {
            Reply<TraceReport> body =
                session.Client.Trace(parsed.GetRequiredValue(from), parsed.GetRequiredValue(to), parsed.GetValue(ipv6));
            session.Print(body, DoctorText.Write, name: null);
            return body.Value.Verdict.Result == TraceStep.Failed ? ExitCode.Degraded : ExitCode.Done;
        });
    }
}
