using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Commands that list VMs or show one in detail.</summary>
internal static class VmViews
{
    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this VM");
        var selection = new VmSelection();
        var command = new CommandWithExamples(
            "vms",
            "List the VMs of all nodes.",
            "kctl get vms",
            "kctl get vms --node node-a --state running -l env=prod --sort memory",
            "kctl get vm web-01 -o json")
        {
            name,
        };
        selection.AddTo(command);
        return command.Does(open, (parsed, session) =>
        {
            return parsed.GetValue(name)?.Trim() is { Length: > 0 } wanted ? One(session, wanted) : WriteAll(session, body => selection.Apply(parsed, session.Client, body));
        });
    }

    public static Command BuildDescribe(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the VM. If two nodes have a VM with this name: NAME@NODE");
        var command = new CommandWithExamples(
            "vm", "Show a VM: its NICs, disks, who can reach it, and why it does not run.", "kctl describe vm web-01") { name };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(session.Client.GetVm(parsed.Required(name)), VmText.WriteDetail, v => v.Summary.Name);
        });
    }

    /// <summary>Adds the manifests of VMs to a list.</summary>
    /// <param name="vms">The reply with the VMs.</param>
    /// <returns><see cref="ExitCode.Partial"/> if the node of a VM does not answer.</returns>
    public static ExitCode AddManifests(Session session, Reply<ImmutableArray<VmSummary>> vms, JsonArray list)
    {
        ExitCode code = ExitCode.Done;
        ManifestList.AddVms(session.Client, vms, list, warning =>
        {
            session.Surroundings.Error.WriteLine(Printable.Of(warning));
            code = ExitCode.Partial;
        });
        return code;
    }

    /// <param name="select">Receives the reply with all VMs, and returns those to show.</param>
    public static ExitCode WriteAll(Session session, Func<Reply<ImmutableArray<VmSummary>>, Reply<ImmutableArray<VmSummary>>> select)
    {
        Reply<ImmutableArray<VmSummary>> all = session.Client.ListVms(), body = select(all);
        if (session.Format == OutputFormat.Yaml)
        {
            JsonArray manifests = [];
            ExitCode code = AddManifests(session, body, manifests);
            session.PrintDocument(manifests);
            return code;
        }

        if (session.Format == OutputFormat.Name)
        {
            foreach (string vm in VmText.Names(body.Value, all.Value))
            {
                session.Out.WriteLine(Printable.Of(vm));
            }

            return ExitCode.Done;
        }

        if (session.IsText && body.Value.IsEmpty && !all.Value.IsEmpty)
        {
            session.Out.WriteLine("No VM matches. All VMs: kctl get vms");
            return ExitCode.Done;
        }

        session.PrintList(body, (_, list) => Write(session, list), v => v.Name);
        return ExitCode.Done;
    }

    /// <summary>Prints only the summary of the VM, so that <c>get</c> returns the same members for one VM as for all.</summary>
    private static ExitCode One(Session session, string name)
    {
        if (session.Format == OutputFormat.Yaml)
        {
            session.PrintDocument(ManifestList.OneVm(session.Client, name));
            return ExitCode.Done;
        }

        Reply<VmSummary> summary = session.Client.GetVm(name).Member("summary", Replies.Json.VmSummary);
        session.Print(summary, (_, vm) => Write(session, [vm]), v => v.Name);
        return ExitCode.Done;
    }

    private static void Write(Session session, ImmutableArray<VmSummary> vms)
    {
        VmText.WriteList(session.Out, vms, session.Times);

        // Write explanations to standard error. They would make the table too wide, and scripts read its lines from standard output.
        session.Out.Flush();
        foreach (string line in vms.SelectMany(v => VmText.Remarks(v, session.IsWide)))
        {
            session.Surroundings.Error.WriteLine(Printable.Of(line));
        }
    }
}
