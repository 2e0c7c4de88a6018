using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Accounts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary><c>kctl set cluster</c>: sets the address and the links of the cluster, and switches HTTPS on or off.</summary>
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
        var url = new Option<string?>("--url")
        {
            Description = "the URL at which users reach the web UI, such as that of a reverse proxy, or off. Login links use it",
            HelpName = "URL",
        };
        var link = new Option<string[]>("--link")
        {
            Description = "a further network between hosts, such as a direct cable, or off; repeatable, in the order of preference",
            HelpName = "SUBNET",
        };
        var mesh = new Option<string?>("--mesh")
        {
            Description = "on lets the nodes reach each other through WireGuard at one UDP port, also behind NAT. off is the reverse",
            HelpName = "on|off",
        };
        var range = new Option<string?>("--mesh-range")
        {
            Description = "a private IPv4 range of /17 for the addresses of the nodes in the mesh. With auto, --mesh on chooses one",
            HelpName = "RANGE",
        };
        var totp = new Option<string?>("--require-totp")
        {
            Description = "with on, a user without a second factor can only set one up. Tokens need none",
            HelpName = "on|off",
        };
        var command = new CommandWithExamples(
            "cluster",
            "Give the cluster one address, further links or the mesh, or serve the web UI and the API over HTTPS. "
                + "kctl cluster set has the settings for networks.",
            "kctl set cluster --https 8443 --url https://kcore.example.org",
            "kctl set cluster --address 192.168.40.50 --link 10.99.0.0/24",
            "kctl set cluster --mesh on") { https, address, link, mesh, range, url, totp };
        return command.Does(open, (parsed, session) =>
        {
            // The address comes first, because it is refused more often. Nothing has changed then.
            List<(string Name, Reply<ChangeReceipt> Reply)> changes = [];
            if (parsed.GetValue(address) is { } given)
            {
                changes.Add(("address", session.Client.SetCluster(new ClusterSettingsRequest { Address = given })));
            }

            string[] links = parsed.GetValue(link) ?? [];
            if (links is not [])
            {
                changes.Add(("links", session.Client.SetCluster(new ClusterSettingsRequest { Links = string.Join(',', links) })));
            }

            if (parsed.GetValue(range) is not null)
            {
                changes.Add(("mesh-range", SetMesh.SetRange(session, parsed.Required(range))));
            }

            if (parsed.GetValue(mesh) is not null)
            {
                changes.Add(("mesh", SetMesh.Switch(session, parsed.Required(mesh))));
            }

            if (parsed.GetValue(url) is not null)
            {
                changes.Add(("url", session.Client.SetCluster(new ClusterSettingsRequest { Url = parsed.Required(url) })));
            }

            if (parsed.GetValue(totp) is not null)
            {
                var request = new ClusterSettingsRequest { RequireTotp = parsed.Required(totp) };
                changes.Add(("require-totp", session.Client.SetCluster(request)));
            }

            if (parsed.GetValue(https) is not null)
            {
                changes.Add(("https", session.Client.SetCluster(new ClusterSettingsRequest { Https = parsed.Required(https) })));
            }

            if (changes.Count == 0)
            {
                throw CommandFailure.Invalid(
                    "--https, --address, --link, --mesh, --mesh-range, --url or --require-totp is required", parsed.HelpCommand());
            }

            ClusterReport report = session.Client.GetCluster().Value;
            session.Print(
                changes[^1].Reply,
                (output, _) =>
                {
                    changes.ForEach(change => output.WriteLine(Printable.Of($"{change.Reply.Value.Verb}: {change.Name} {change.Reply.Value.Name}")));
                    foreach (string warning in changes.Where(c => c.Name == "require-totp").SelectMany(c => c.Reply.Value.Warnings ?? []))
                    {
                        output.WriteLine(Printable.Of($"Note: {warning}"));
                    }

                    ClusterText.WriteAccess(output, report);

                    // Only this format can show the link.
                    if (parsed.GetValue(https) is not null && report.Https is not null)
                    {
                        AccountCommands.CreateFirstAdmin(session.Client, output);
                    }
                },
                receipt => receipt.Name);
            bool areLinked = links is [] || (report.Links ?? []).All(l => l?.Problem is null);
            return areLinked && (report.Https?.Problem ?? report.Address?.Problem) is null ? ExitCode.Done : ExitCode.Degraded;
        });
    }
}
