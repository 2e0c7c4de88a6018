using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Manifests;

/// <summary>
/// Creates or deletes the objects of several manifests in order. Independent VMs are changed at the same time. No change begins after an
/// error. The user can safely repeat the command, because existing objects are reported as <c>unchanged</c>.
/// </summary>
internal sealed class ManifestRun(Session session)
{
    /// <summary>More creations would only compete for the drives.</summary>
    public const int VmsAtOnce = 4;

    /// <summary>The names of the VMs that are being created.</summary>
    private ImmutableArray<string> _vms = [];

    /// <param name="Text">Description of the change for the user.</param>
    /// <param name="Body">The receipt in the JSON of the daemon.</param>
    /// <param name="Failure">An error that ends the command although the change was made.</param>
    internal sealed record Outcome(Manifest Manifest, string Text, byte[] Body, ProblemException? Failure = null);

    /// <summary>If true, an existing VM is changed to match its manifest. If false, its name causes an error.</summary>
    public bool Updates { get; init; }

    /// <summary>If true, nothing is changed.</summary>
    public bool IsDry { get; init; }

    /// <summary>
    /// Creates networks before VMs, and VMs before backup schedules, because these need them. Groups come before VMs, so that no VM is ever without its rules. All objects are checked before the first change. Otherwise a mistake in the last one would leave
    /// the others behind.
    /// </summary>
    public ImmutableArray<Outcome> Create(ImmutableArray<Manifest> manifests)
    {
        ImmutableArray<Manifest> ordered = ManifestOrigins.Resolve(session, [.. InOrder(manifests)], Updates);
        _vms = [.. manifests.OfType<Manifest.Vm>().Select(vm => vm.Name)];
        if (!IsDry && ordered is [not Manifest.Vm { RenamedFrom: not null }])
        {
            return InTurn(ordered, Create);
        }

        Dictionary<Manifest, byte[]> planned = new(ReferenceEqualityComparer.Instance);
        try
        {
            foreach ((Manifest manifest, byte[] plan) in ordered.Zip(new ManifestCheck(session, Updates).Run(ordered)))
            {
                planned[manifest] = plan;
            }
        }
        catch (ProblemException failure) when (failure.ExitCode == ExitCode.Unavailable)
        {
            CreateWithoutDeadNodes(ordered);
            throw;
        }

        return InTurn(ordered, IsDry ? (manifest, own) => Changed(own, manifest, planned[manifest]) : Create);
    }

    public void Delete(ImmutableArray<Manifest> manifests, bool force) => InTurn(InOrder(manifests).Reverse(), (manifest, own) =>
    {
        try
        {
            return Changed(own, manifest, manifest switch
            {
                Manifest.Network { Request: var network } => own.Client.DeleteNetwork(network.Name, network.TargetNode).Json,
                Manifest.Backup => own.Client.DeleteSchedule(manifest.Name).Json,
                Manifest.Group => own.Client.DeleteGroup(manifest.Name).Json,
                _ => own.Client.DeleteVm(manifest.Name, force).Json,
            });
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            own.Surroundings.Error.WriteLine(Printable.Of($"{manifest.Kind} '{manifest.Name}' is not there"));
            return null;
        }
    });

    /// <param name="limit">Maximum time for each object. Null means the default of its kind.</param>
    public ExitCode Wait(ImmutableArray<Outcome> outcomes, TimeSpan? limit)
    {
        session.Out.Flush();
        bool isPartial = false;
        foreach (Outcome outcome in outcomes)
        {
            if (outcome.Manifest is Manifest.Network { Request: var network })
            {
                isPartial |= Networks.CreateNetwork.Wait(session, network, Replies.Read(outcome.Body, Replies.Json.ChangeReceipt)).Run(limit ?? TimeSpan.FromSeconds(60)).Partial;
            }
            else if (outcome.Manifest is Manifest.Vm && ReceiptOf(outcome.Body).Vm.State != "Stopped")
            {
                AnswerWait.Run(session, outcome.Manifest.Name, limit ?? Durations.Parse(AnswerWait.DefaultTimeout));
            }
        }

        return isPartial ? ExitCode.Partial : ExitCode.Done;
    }

    /// <summary>After a disaster, one host that has not come back must not keep the VMs of the others away. Returns only if no VM names such a host.</summary>
    /// <exception cref="ProblemException">Partial: names the VMs that were left out.</exception>
    private void CreateWithoutDeadNodes(ImmutableArray<Manifest> manifests)
    {
        NodeSummary[] down = [.. session.Client.ListNodes().Value.Where(n => n.Status != "alive")];
        Manifest.Vm[] left = [.. manifests.OfType<Manifest.Vm>().Where(vm => down.Any(n => n.Name == vm.Request.TargetNode || n.Id == vm.Request.TargetNode))];
        if (left.Length == 0 || left.Length == manifests.Length)
        {
            return;
        }

        Create([.. manifests.Where(m => !left.Contains(m))]);
        throw new CommandFailure(
            new Problem(
                ErrorCode.Unavailable,
                $"{left.Length} of {manifests.Length} objects were left out, because their nodes are down",
                [
                    .. left.Select(vm => $"{vm.Place}: VM '{vm.Name}' on node {vm.Request.TargetNode}"),
                    "repeat the command when they are back, or change targetNode",
                ],
                Remedy.ListNodes),
            ExitCode.Partial);
    }

    private static IEnumerable<Manifest> InOrder(ImmutableArray<Manifest> manifests) => manifests.OrderBy(m => m switch { Manifest.Network => 0, Manifest.Group => 1, Manifest.Vm => 2, _ => 3 });

    private static VmReceipt ReceiptOf(byte[] json) => VmReceipts.Read(Reply.Of(json, Replies.Json.VmReceipt));

    private Outcome Create(Manifest manifest, Session own)
    {
        if (manifest is Manifest.Vm { RenamedFrom: { } former })
        {
            VmReceipts.Warn(own, VmReceipts.Read(RenameVm.Send(own, former, manifest.Name)));
        }

        return Changed(own, manifest, manifest switch
        {
            Manifest.Network { Request: var network } => own.Client.CreateNetwork(network, Updates).Json,
            Manifest.Vm { From: { } source, Request: var copy } => CloneVm.Send(own, source, copy, allowSpoofing: null).Json,
            Manifest.Vm { Request: var vm } => CreateVm.Send(own, vm, Updates).Json,
            Manifest.Backup { Request: var backup } => own.Client.CreateSchedule(backup, Updates).Json,
            Manifest.Group { Request: var group } => own.Client.CreateGroup(group, Updates).Json,
            _ => throw new InvalidOperationException($"{manifest.GetType().Name} is not handled"),
        });
    }

    /// <param name="body">The receipt in the JSON of the daemon.</param>
    private Outcome Changed(Session own, Manifest manifest, byte[] body)
    {
        if (manifest is not Manifest.Vm)
        {
            ChangeReceipt change = Replies.Read(body, Replies.Json.ChangeReceipt);
            foreach (string warning in own.IsText ? change.Warnings ?? [] : [])
            {
                own.Surroundings.Error.WriteLine(Printable.Of($"Warning: {manifest.Kind} '{manifest.Name}': {warning}"));
            }

            if (own.IsText)
            {
                Receipts.WarnUnmatched(own, change, _vms);
            }

            return new Outcome(manifest, Receipts.TextOf(change), body);
        }

        VmReceipt receipt = ReceiptOf(body);
        if (manifest is Manifest.Vm { RenamedFrom: not null })
        {
            receipt = receipt with { Verb = "updated", Fields = ["name", .. receipt.Fields.OrEmpty()] };
            body = JsonSerializer.SerializeToUtf8Bytes(receipt, Replies.Json.VmReceipt);
        }

        VmReceipts.Warn(own, receipt);
        string verb = (IsDry, receipt.Verb) switch
        {
            (true, "created") => "would create",
            (true, "updated") => "would update",
            _ => receipt.Verb,
        };
        return new Outcome(manifest, VmText.TextOf(receipt with { Verb = verb }), body, IsDry || verb == "deleted" ? null : VmReceipts.FailureOf(receipt));
    }

    /// <summary>Whether a VM needs no other VM of the file, and takes no address that one of them could get first.</summary>
    private static bool IsIndependent(Manifest manifest) =>
        manifest is Manifest.Vm { From: null, RenamedFrom: null, Request: { After: null, Apart: null } request }
        && (request.Nics ?? []).All(nic => string.IsNullOrWhiteSpace(nic.Ip));

    /// <param name="change">Gets the session for its output. Returns null if there was nothing to do.</param>
    private ImmutableArray<Outcome> InTurn(IEnumerable<Manifest> manifests, Func<Manifest, Session, Outcome?> change)
    {
        var changes = new OrderedWork<Manifest, Outcome?>([.. manifests], (manifest, turn) => change(manifest, session.In(turn)))
        {
            AtOnce = VmsAtOnce,
            Excludes = (earlier, later) => !IsIndependent(earlier) || !IsIndependent(later) || earlier.Name == later.Name,
            EndsAll = _ => true,
        };
        ImmutableArray<Outcome>.Builder done = ImmutableArray.CreateBuilder<Outcome>();
        List<ProblemException> failures = [];
        foreach ((Manifest manifest, Func<Outcome?> result) in changes.Run())
        {
            Outcome? outcome = null;
            try
            {
                outcome = result();
            }
            catch (ProblemException failure)
            {
                failures.Add(manifest.Locate(failure));
            }

            if (outcome is null)
            {
                continue;
            }

            done.Add(outcome);
            if (session.IsText)
            {
                session.Out.WriteLine(Printable.Of(outcome.Text));
                session.Out.Flush();
            }

            if (outcome.Failure is not null)
            {
                failures.Add(outcome.Failure);
                changes.End();
            }
        }

        if (failures.Count > 0)
        {
            throw Combined(failures, session.IsText ? [] : done);
        }

        if (session.Format == OutputFormat.Name)
        {
            foreach (Outcome outcome in done)
            {
                session.Out.WriteLine(Printable.Of(outcome.Manifest.Name));
            }
        }
        else if (!session.IsText)
        {
            session.PrintDocument(Encoding.UTF8.GetBytes($"[{string.Join(',', done.Select(o => Encoding.UTF8.GetString(o.Body)))}]"));
        }

        return done.ToImmutable();
    }

    /// <summary>The command prints its JSON or YAML only if all changes succeed, so the first error lists those that are done.</summary>
    private static ProblemException Combined(List<ProblemException> failures, IEnumerable<Outcome> done)
    {
        Problem first = failures[0].Problem;
        IEnumerable<string> others = failures.Skip(1).Select(failure => $"also failed: {failure.Problem.Message}");
        IEnumerable<string> changes = done.Select(outcome => $"done before: {outcome.Text}");
        return failures[0].With(first with { Details = [.. first.Details.OrEmpty(), .. others, .. changes] });
    }
}
