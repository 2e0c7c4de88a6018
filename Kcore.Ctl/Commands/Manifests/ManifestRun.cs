using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Manifests;

/// <summary>
/// Creates or deletes the objects of several manifests one after another. The first error ends the command. The user can safely repeat the command, because
/// existing objects are reported as <c>unchanged</c>.
/// </summary>
internal sealed class ManifestRun(Session session)
{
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

        Queue<byte[]> planned;
        try
        {
            planned = new Queue<byte[]>(new ManifestCheck(session, Updates).Run(ordered));
        }
        catch (ProblemException failure) when (failure.ExitCode == ExitCode.Unavailable)
        {
            CreateWithoutDeadNodes(ordered);
            throw;
        }

        return InTurn(ordered, IsDry ? manifest => Changed(manifest, planned.Dequeue()) : Create);
    }

    public void Delete(ImmutableArray<Manifest> manifests, bool force) => InTurn(InOrder(manifests).Reverse(), manifest =>
    {
        try
        {
            return manifest switch
            {
                Manifest.Network { Request: var network } => Changed(manifest, session.Client.DeleteNetwork(network.Name, network.TargetNode).Json),
                Manifest.Backup => Changed(manifest, session.Client.DeleteSchedule(manifest.Name).Json),
                Manifest.Group => Changed(manifest, session.Client.DeleteGroup(manifest.Name).Json),
                _ => Changed(manifest, session.Client.DeleteVm(manifest.Name, force).Json),
            };
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            session.Surroundings.Error.WriteLine(Printable.Of($"{manifest.Kind} '{manifest.Name}' is not there"));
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

    private Outcome Create(Manifest manifest)
    {
        if (manifest is Manifest.Vm { RenamedFrom: { } former })
        {
            VmReceipts.Warn(session, VmReceipts.Read(RenameVm.Send(session, former, manifest.Name)));
        }

        return Changed(manifest, manifest switch
        {
            Manifest.Network { Request: var network } => session.Client.CreateNetwork(network, Updates).Json,
            Manifest.Vm { From: { } source, Request: var copy } => CloneVm.Send(session, source, copy, allowSpoofing: null).Json,
            Manifest.Vm { Request: var vm } => CreateVm.Send(session, vm, Updates).Json,
            Manifest.Backup { Request: var backup } => session.Client.CreateSchedule(backup, Updates).Json,
            Manifest.Group { Request: var group } => session.Client.CreateGroup(group, Updates).Json,
            _ => throw new InvalidOperationException($"{manifest.GetType().Name} is not handled"),
        });
    }

    /// <param name="body">The receipt in the JSON of the daemon.</param>
    private Outcome Changed(Manifest manifest, byte[] body)
    {
        if (manifest is not Manifest.Vm)
        {
            ChangeReceipt change = Replies.Read(body, Replies.Json.ChangeReceipt);
            foreach (string warning in session.IsText ? change.Warnings ?? [] : [])
            {
                session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {manifest.Kind} '{manifest.Name}': {warning}"));
            }

            if (session.IsText)
            {
                Receipts.WarnUnmatched(session, change, _vms);
            }

            return new Outcome(manifest, Receipts.TextOf(change), body);
        }

        VmReceipt receipt = ReceiptOf(body);
        if (manifest is Manifest.Vm { RenamedFrom: not null })
        {
            receipt = receipt with { Verb = "updated", Fields = ["name", .. receipt.Fields.OrEmpty()] };
            body = JsonSerializer.SerializeToUtf8Bytes(receipt, Replies.Json.VmReceipt);
        }

        VmReceipts.Warn(session, receipt);
        string verb = (IsDry, receipt.Verb) switch
        {
            (true, "created") => "would create",
            (true, "updated") => "would update",
            _ => receipt.Verb,
        };
        return new Outcome(manifest, VmText.TextOf(receipt with { Verb = verb }), body, IsDry || verb == "deleted" ? null : VmReceipts.FailureOf(receipt));
    }

    /// <param name="change">Returns null if there was nothing to do.</param>
    private ImmutableArray<Outcome> InTurn(IEnumerable<Manifest> manifests, Func<Manifest, Outcome?> change)
    {
        ImmutableArray<Outcome>.Builder done = ImmutableArray.CreateBuilder<Outcome>();
        foreach (Manifest manifest in manifests)
        {
            Outcome? outcome;
            try
            {
                outcome = change(manifest);
            }
            catch (ProblemException failure)
            {
                throw done.Count > 0 && !session.IsText ? With(manifest.Locate(failure), done) : manifest.Locate(failure);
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

            if (outcome.Failure is { } late)
            {
                throw session.IsText ? late : With(late, done);
            }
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

    /// <summary>Adds the completed changes to an error. The command prints its JSON or YAML only if all changes succeed, so the error must list them.</summary>
    private static ProblemException With(ProblemException failure, IEnumerable<Outcome> done) => failure.With(
        failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), .. done.Select(o => $"done before: {o.Text}")] });
}
