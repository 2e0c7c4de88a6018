using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary><c>kctl set cluster</c>: sets the address of the cluster, and switches HTTPS on or off.</summary>
internal static class SetCluster
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var https = new Option<string?>("--https") { Description = "TCP port for the web UI and the API on all nodes, or off", HelpName = "PORT" };
        var address = new Option<string?>("--address")
        {
            Description = "a free IPv4 address in the LAN of the hosts, or off. The web UI and forwarded ports answer there, also after a host has failed",
            HelpName = "ADDRESS",
        };
        var command = new CommandWithExamples(
            "cluster",
            "Give the cluster one address, or serve the web UI and the API over HTTPS. kctl cluster set has the settings for networks.",
            "kctl set cluster --https 8443",
            "kctl set cluster --address 192.168.40.50",
            "kctl set cluster --https off") { https, address };
        return command.Does(open, (parsed, session) =>
        {
            // The address comes first, because it is refused more often. Nothing has changed then.
            List<(string Name, Reply<ChangeReceipt> Reply)> changes = [];
            if (parsed.GetValue(address) is { } given)
            {
                changes.Add(("address", session.Client.SetCluster(new ClusterSettingsRequest { Address = given })));
            }

            if (parsed.GetValue(https) is not null)
            {
                changes.Add(("https", session.Client.SetCluster(new ClusterSettingsRequest { Https = parsed.Required(https) })));
            }

            if (changes.Count == 0)
            {
                throw CommandFailure.Invalid("--https or --address is required", next: "kctl set cluster --https 8443");
            }

            ClusterReport report = session.Client.GetCluster().Value;
            session.Print(
                changes[^1].Reply,
                (output, _) =>
                {
                    changes.ForEach(change => output.WriteLine(Printable.Of($"{change.Reply.Value.Verb}: {change.Name} {change.Reply.Value.Name}")));
                    ClusterText.WriteAccess(output, report);
                },
                receipt => receipt.Name);
            return (report.Https?.Problem ?? report.Address?.Problem) is null ? ExitCode.Done : ExitCode.Degraded;
        });
    }
}
