using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>Commands for groups of guests, and for the rules that say who may connect to them.</summary>
internal static class GroupCommands
{
    /// <summary>The value of <c>--allow</c> for no rule at all. As an empty list, it cannot be given on a command line.</summary>
    private const string Nobody = "none";

    private static readonly Remedy List = Remedy.ListGroups;
    private const string RuleHelp =
        "A RULE is PEER:PORTS, PEER:PORTS/udp or PEER, where PEER is a group, a guest, an address, a range of addresses or any. "
        + "An outgoing rule for host opens ports of the hosts. One for a single address lets the members mount NFS shares there.";

    public static Command BuildCreate(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name of the firewall group");
        var members = new Option<string[]>("--member") { Description = "a VM, or a NIC (network interface of a guest); db-* stands for all names that begin with db-, also later ones; repeatable", HelpName = "NIC" };
        var allow = new Option<string[]>("--allow")
        {
            Description = "who may connect to the members; none: nobody; repeatable. Without this option, everybody may",
            HelpName = "RULE",
        };
        var outgoing = new Option<string[]>("--outgoing")
        {
            Description = "what the members may connect to; none: nothing; repeatable. Without this option, everything",
            HelpName = "RULE",
        };
        var command = new CommandWithExamples(
            "group",
            $"Create a firewall group. Its rules say who may connect to its members, and what they may connect to. {RuleHelp}",
            "kctl create group web --member 'web-*'",
            "kctl create group db --member 'db-*' --allow web:5432 --allow 192.0.2.0/24:22",
            "kctl create group web --member 'web-*' --outgoing db:5432 --outgoing any:443")
        {
            name, members, allow, outgoing,
        };
        command.SetAction(parsed =>
        {
            var request = new CreateGroupRequest
            {
                Name = parsed.Required(name),
                Members = [.. parsed.GetValue(members) ?? []],
                Allow = parsed.GetValue(allow) is { Length: > 0 } rules ? Rules(rules) : null,
                Outgoing = parsed.GetValue(outgoing) is { Length: > 0 } targets ? Rules(targets) : null,
            };
            return (int)Send(open(parsed), request, update: false);
        });
        return command;
    }

    public static Command BuildSet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the firewall group");
        var members = new Option<string[]>("--member") { Description = "add a NIC or VM, or all names that begin with db-: db-*; repeatable", HelpName = "NIC" };
        var gone = new Option<string[]>("--remove-member") { Description = "remove a member, as kctl describe group shows it; repeatable", HelpName = "NIC" };
        var allow = new Option<string[]>("--allow") { Description = "add a rule; none: let nobody connect; repeatable", HelpName = "RULE" };
        var disallow = new Option<string[]>("--disallow") { Description = "remove a rule, as kctl describe group shows it; repeatable", HelpName = "RULE" };
        var outgoing = new Option<string[]>("--outgoing") { Description = "add an outgoing rule; none: allow no connection; repeatable", HelpName = "RULE" };
        var noOutgoing = new Option<string[]>("--remove-outgoing") { Description = "remove an outgoing rule, as kctl describe group shows it; repeatable", HelpName = "RULE" };
        var lift = new Option<bool>("--lift-allow") { Description = "remove all rules and the limit, so that everybody may connect" };
        var liftOutgoing = new Option<bool>("--lift-outgoing") { Description = "remove all outgoing rules and their limit" };
        var command = new CommandWithExamples(
            "group",
            $"Change the members or the rules of a firewall group. Open connections stay. {RuleHelp}",
            "kctl set group db --allow web:5432,8008",
            "kctl set group db --disallow 192.0.2.0/24:22 --member backup-01")
        {
            name, members, gone, allow, disallow, outgoing, noOutgoing, lift, liftOutgoing,
        };
        return command.Does(open, (parsed, session) =>
        {
            CreateGroupRequest now = Find(session, parsed.Required(name)).Value.Spec;
            string[] joined = parsed.GetValue(members) ?? [], left = parsed.GetValue(gone) ?? [];
            Option[] changes = [members, gone, allow, disallow, outgoing, noOutgoing, lift, liftOutgoing];
            if (!changes.Any(option => parsed.GetResult(option) is { Implicit: false }))
            {
                throw CommandFailure.Invalid("nothing to change was given", Remedy.Run("kctl help set group"));
            }

            CreateGroupRequest wanted = now with
            {
                Members = [.. Without(now.Members ?? [], left, now.Name, "member"), .. joined],
                Allow = Changed(now.Allow, parsed, new RuleOptions(allow, disallow, lift, "rule"), now.Name),
                Outgoing = Changed(now.Outgoing, parsed, new RuleOptions(outgoing, noOutgoing, liftOutgoing, "outgoing rule"), now.Name),
            };
            return Send(session, wanted, update: true);
        });
    }

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this firewall group");
        var command = new CommandWithExamples("groups", "List the firewall groups.", List.Command, $"{List} -o yaml") { name };
        return command.Does(open, (parsed, session) =>
        {
            string? wanted = parsed.GetValue(name)?.Trim() is { Length: > 0 } text ? text : null;
            if (session.Format == OutputFormat.Yaml)
            {
                JsonArray manifests = [];
                ManifestList.AddGroups(session.Client, manifests, wanted);
                session.PrintDocument(wanted is null ? manifests : manifests is [{ } only] ? only
                    : throw new CommandFailure(new Problem(
                        ErrorCode.NotFound, $"firewall group '{wanted}' does not exist", [], Remedy.ListGroups)));
            }
            else if (wanted is not null)
            {
                session.Print(Find(session, wanted), (output, g) => GroupText.WriteList(output, [g]), g => g.Name);
            }
            else
            {
                session.PrintList(session.Client.ListGroups(), GroupText.WriteList, g => g.Name);
            }
        });
    }

    public static Command BuildDescribe(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the firewall group");
        var command = new CommandWithExamples(
            "group", "Show the members and rules of a firewall group, and the connections that were refused.", "kctl describe group db")
        {
            name,
        };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(session.Client.GetGroup(parsed.Required(name)), (output, g) => GroupText.WriteDetail(output, g, session.Times), g => g.Name);
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the firewall group");
        var command = new CommandWithExamples(
            "group",
            "Delete a firewall group and its rules, but not its members. Everybody can then connect to them, unless another group limits this.",
            "kctl delete group db")
        {
            name,
        };
        return command.Does(open, (parsed, session) => session.PrintReceipt(session.Client.DeleteGroup(parsed.Required(name))));
    }

    private static ExitCode Send(Session session, CreateGroupRequest request, bool update)
    {
        session.PrintReceipt(session.Client.CreateGroup(request, update));
        return ExitCode.Done;
    }

    private static Reply<GroupSummary> Find(Session session, string name) =>
        OneOf.Find(session.Client.ListGroups(), Replies.Json.GroupSummary, "group", List, name, g => [g.Name]);

    /// <returns>Null if the group does not limit this direction.</returns>
    private static ImmutableArray<string>? Changed(ImmutableArray<string>? present, ParseResult parsed, RuleOptions options, string group)
    {
        string[] added = parsed.GetValue(options.Add) ?? [], removed = parsed.GetValue(options.Remove) ?? [];
        bool lifts = parsed.GetValue(options.Lift);
        if (added is [] && removed is [])
        {
            return lifts ? null : present;
        }

        if (lifts)
        {
            string other = added is [] ? options.Remove.Name : options.Add.Name;
            throw CommandFailure.Invalid(
                $"{options.Lift.Name} removes all rules, so it cannot be combined with {other}", Remedy.ShowGroup(group));
        }

        ImmutableArray<string> kept = added.Any(IsNobody) ? [] : present ?? [];
        return [.. Without(kept, removed, group, options.Kind), .. Rules(added)];
    }

    private static ImmutableArray<string> Rules(string[] given) => [.. given.Where(r => !IsNobody(r))];

    private static bool IsNobody(string rule) => rule.Trim().Equals(Nobody, StringComparison.OrdinalIgnoreCase);

    private static IEnumerable<string> Without(ImmutableArray<string> present, string[] removed, string group, string kind) =>
        Array.Find(removed, r => !present.Contains(r)) is { } unknown
            ? throw CommandFailure.Invalid($"firewall group '{group}' has no {kind} {unknown}", Remedy.ShowGroup(group), [.. present])
            : present.Except(removed);

    /// <summary>The options for the rules of one direction.</summary>
    private sealed record RuleOptions(Option<string[]> Add, Option<string[]> Remove, Option<bool> Lift, string Kind);
}
