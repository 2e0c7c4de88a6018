using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>Commands for the tokens with which hosts join.</summary>
internal static class JoinCommands
{
    public static Command Token(Func<ParseResult, Session> open)
    {
        var invite = new Option<string?>("--invite")
        {
            Description = "a new host that cannot reach any member, such as a rented one. This node calls it for an hour",
            HelpName = "HOST",
        };
        var ttl = new Option<string?>("--ttl") { Description = "how long the token works, up to 30d (default 24h)", HelpName = "DURATION" };
        var uses = new Option<int?>("--uses") { Description = "how many hosts can use it (default: any number)", HelpName = "COUNT" };
        var command = new CommandWithExamples(
            "token",
            "Print a token that lets other hosts join while this node runs. It ends after a day, and when a node is removed or the "
                + "cluster key is replaced. Keep it secret.",
            "kctl cluster token --ttl 1h --uses 1",
            "kctl cluster token --invite witness.example.org",
            "kctl cluster token | ssh node-c kctl cluster join -") { invite, ttl, uses };
        return command.Does(open, (parsed, session) =>
        {
            string? life = parsed.GetValue(ttl);
            long? seconds = life is null ? null : (long)Math.Ceiling(Durations.Parse(life, TimeSpan.FromDays(30), "1h").TotalSeconds);
            if (parsed.GetValue(invite) is not null)
            {
                session.Client.InviteHosts(new InviteRequest { Hosts = parsed.Required(invite) });
            }

            Reply<JoinTokenReply> body = session.Client.GetJoinToken(seconds, parsed.GetValue(uses));
            session.Print(body, (output, reply) => output.WriteLine(Printable.Of(reply.Token)), reply => reply.Token);
        });
    }

    public static Command Join(Func<ParseResult, Session> open)
    {
        var token = new Argument<string[]>("TOKEN")
        {
            Arity = ArgumentArity.ZeroOrMore,
            Description = "the output of kctl cluster token on a member; - reads it from standard input",
        };
        var command = new CommandWithExamples(
            "join",
            "Add this node to the cluster of a token.",
            "kctl cluster join kcore2-aaaaaab4xq",
            "ssh node-a kctl cluster token | kctl cluster join -") { token };
        return command.Does(open, (parsed, session) =>
        {
            string given = JoinTokenText.Read(session.Surroundings, parsed.GetValue(token) ?? []);
            if (given.Length == 0)
            {
                throw CommandFailure.Invalid(
                    "a token is required", Remedy.Run("kctl cluster join --help"),
                    "kctl cluster token prints one on a member of the cluster");
            }

            session.PrintReceipt(session.Client.JoinCluster(new JoinClusterRequest { Token = given }));
        });
    }

    public static Command List(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "invitations", "List the join tokens that were printed, and the hosts that have used them.", "kctl cluster invitations");
        return command.Does(open, (_, session) => session.PrintList(
            session.Client.ListInvitations(), (output, list) => KeyText.WriteInvitations(output, list, session.Times), one => one.Id));
    }

    public static Command Revoke(Func<ParseResult, Session> open)
    {
        var id = new Argument<string?>("ID") { Arity = ArgumentArity.ZeroOrOne, Description = "the ID in kctl cluster invitations" };
        var command = new CommandWithExamples(
            "revoke", "End a join token. The hosts that have used it stay in the cluster.", "kctl cluster revoke 5f0c2a91") { id };
        return command.Does(open, (parsed, session) =>
        {
            // An error would repeat the text, and the journal would have it.
            string given = parsed.Required(id).Trim();
            if (JoinTokenFormat.Begins(given))
            {
                throw CommandFailure.Invalid("the command takes the ID of an invitation, not its token", Remedy.ListInvitations);
            }

            session.PrintReceipt(session.Client.RevokeInvitation(given));
        });
    }
}
