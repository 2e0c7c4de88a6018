using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Vms;

/// <summary><c>kctl ssh</c>: starts ssh with the address of a VM and the user of its image.</summary>
internal static class SshCommand
{
    /// <param name="jump">Returns the host through which the guest is reached. Null if this host reaches it.</param>
    public static Command Build(Func<ParseResult, Session> open, Func<string?> jump)
    {
        Argument<string?> name = NameArgument.Create("the VM");
        var words = new Argument<string[]>("COMMAND") { Arity = ArgumentArity.ZeroOrMore, Description = "a command to run in the guest instead of a shell" };
        var user = new Option<string?>("--user", "-l") { Description = "user in the guest (default: the one of the image)", HelpName = "USER" };
        var noWait = new Option<bool>("--no-wait") { Description = "do not wait for the SSH server of a VM that has just started" };
        var command = new CommandWithExamples("ssh", "Log in to a VM with ssh.", "kctl ssh web-01", "kctl ssh web-01 -- uptime")
        {
            name, words, user, noWait,
        };
        command.SetAction(parsed =>
        {
            Session session = open(parsed);
            string vm = parsed.Required(name);
            if (parsed.GetResult(GlobalOptions.JsonFlag) is OptionResult { Implicit: false })
            {
                throw CommandFailure.Invalid("kctl ssh has no JSON output; put -- before a command with --json", parsed.HelpCommand());
            }

            string[] DestinationOf(VmDetail now) => Destination(session.Client, vm, now, parsed.GetValue(user), jump());
            VmDetail detail = parsed.GetValue(noWait) ? session.Client.GetVm(vm).Value : SshWait.Run(session, vm, DestinationOf);
            if (detail.Summary.State is "Stopped" or "Failed")
            {
                throw new CommandFailure(new Problem(
                    ErrorCode.FailedPrecondition, $"VM '{vm}' does not run: its state is {detail.Summary.State}", [], Remedy.Start(vm)));
            }

            string[] destination = DestinationOf(detail);
            return session.Surroundings.Run(new ProgramCall("ssh", [.. destination, .. parsed.GetValue(words) ?? []], Input: null));
        });
        return command;
    }

    /// <summary>Returns the arguments of ssh that come before the command.</summary>
    private static string[] Destination(KcoreClient client, string vm, VmDetail detail, string? user, string? jump)
    {
        string address = detail.Nics.OrEmpty().Select(n => n.Address).FirstOrDefault(a => a is not null)?.Split('/')[0]
            ?? LearntAddress(client, vm, detail);
        string? login = user ?? UserOf(detail.Disks.OrEmpty().Select(d => d.Image).FirstOrDefault());
        return
        [
            .. jump is not null && !HttpsEndpoint.IsAddress(jump) ? (string[])["-J", jump.Trim().TrimEnd('/')["ssh://".Length..]] : [],
            .. login is not null ? (string[])["-l", login] : [],
            address, "--",
        ];
    }

    /// <summary>The guest has to confirm its IPv4 address, because the lease may have gone to another computer.</summary>
    private static string LearntAddress(KcoreClient client, string vm, VmDetail detail) => client.PingVm(vm).Value switch
    {
        { Address: { } address, Answers: true } => address,
        { Address: { } address } => throw new CommandFailure(new Problem(
            ErrorCode.Unavailable, $"VM '{vm}' does not answer at its last address {address}, which another computer may have by now", [],
            Remedy.OpenConsole(vm))),
        _ => detail.Nics.OrEmpty().Select(n => n.LearntAddress).Concat(detail.Nics.OrEmpty().Select(n => n.LearntIpv6Address))
            .FirstOrDefault(address => address is not null) ?? throw CommandFailure.Invalid(
                $"Kcore knows no address of VM '{vm}' yet; in a LAN, it learns the address when the guest uses it", Remedy.ShowVm(vm)),
    };

    /// <summary>Returns the user that cloud-init creates. In the images of the catalogue, it has the name of the distribution. For others, ssh decides.</summary>
    internal static string? UserOf(string? image) => image?.Split('-') is [var name, _, ..] && !image.Contains('/', StringComparison.Ordinal)
        && name is "debian" or "ubuntu" or "fedora" or "rocky" or "almalinux" or "alpine" ? name : null;
}
