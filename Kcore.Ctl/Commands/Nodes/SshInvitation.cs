using System.Text;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>Makes the daemon call a host that is installed by ssh, because that host may not reach any member.</summary>
internal static class SshInvitation
{
    private const string Option = "hostname ";

    /// <summary>A failure is ignored, because most hosts join without an invitation.</summary>
    public static void Send(Session session, string target)
    {
        // The target can be an alias of ssh_config(5). With -G, ssh prints its settings and connects to nothing.
        using var settings = new MemoryStream();
        session.Surroundings.Run(new ProgramCall("ssh", ["-G", "--", target], Stream.Null) { Output = settings, Errors = Stream.Null });
        string? line =
            Encoding.UTF8.GetString(settings.ToArray()).Split('\n').FirstOrDefault(l => l.StartsWith(Option, StringComparison.Ordinal));
        try
        {
            if (line is not null)
            {
                session.Client.InviteHosts(new InviteRequest { Hosts = line[Option.Length..] });
            }
        }
        catch (ProblemException)
        {
            // Only a jump host may know the name.
        }
    }
}
