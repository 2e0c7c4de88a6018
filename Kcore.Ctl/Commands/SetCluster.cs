using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary><c>kctl set cluster</c>: switches HTTPS on or off.</summary>
internal static class SetCluster
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var https = new Option<string?>("--https") { Description = "TCP port on all nodes, or off", HelpName = "PORT" };
        var command = new CommandWithExamples(
            "cluster",
            "Serve the web page and the API over HTTPS on every node. kctl cluster set has the settings for networks.",
            "kctl set cluster --https 8443",
            "kctl set cluster --https off") { https };
        return command.Does(open, (parsed, session) =>
        {
            var request = new ClusterSettingsRequest { Https = parsed.Required(https) };
            Reply<ChangeReceipt> body = session.Client.SetCluster(request);
            HttpsInfo? served = session.Client.GetCluster().Value.Https;
            session.Print(
                body,
                (output, receipt) =>
                {
                    output.WriteLine(Printable.Of($"{receipt.Verb}: https {receipt.Name}"));
                    ClusterText.WriteHttps(output, served);
                },
                receipt => receipt.Name);
            return served?.Problem is null ? ExitCode.Done : ExitCode.Degraded;
        });
    }
}
