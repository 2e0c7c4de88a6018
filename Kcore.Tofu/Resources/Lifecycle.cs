using System.Collections.Concurrent;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources;

/// <summary>An object was created, but a later step has failed. tofu must store the object, and marks it as tainted.</summary>
internal sealed class IncompleteException(Problem problem, Snapshot created) : ProblemException(problem)
{
    public Snapshot Created { get; } = created;
}

/// <summary>
/// Refreshes, plans, applies and imports the resources of one type. It lives for one phase of tofu, because each phase starts the provider again.
/// Thread-safe.
/// </summary>
internal sealed class Lifecycle(Block schema, IResource resource)
{
    /// <summary>The ids that tofu has in its state.</summary>
    private readonly ConcurrentBag<Value> _managed = [];

    /// <summary>The ids of existing objects that a resource keeps or adopts according to its plan. The values have no meaning.</summary>
    private readonly ConcurrentDictionary<Value, bool> _claimed = new();

    /// <summary>The ids of the objects that this apply has created or adopted.</summary>
    private readonly ConcurrentBag<Value> _acquired = [];

    private readonly ConcurrentBag<string> _plannedNames = [];

    /// <summary>One resource can delete an object while another one creates an object of the same name.</summary>
    private readonly ConcurrentDictionary<Value, Lock> _turns = new();

    /// <summary>The names of the objects that the plan creates, as far as tofu has planned.</summary>
    public IEnumerable<string> PlannedNames => _plannedNames;

    public Snapshot Refresh(Snapshot stored)
    {
        _managed.Add(stored.State["id"]);
        return stored.Refreshed(schema, resource.Read(stored.State));
    }

    public Snapshot Import(string id) => resource.Import(id) is { IsNull: false } found
        ? Snapshot.Of(found)
        : throw new ProblemException(new Problem(
            ErrorCode.NotFound, $"{resource.Noun} '{id}' does not exist", [], Remedy.Run("kctl get all")));

    /// <summary>Plans a resource, and has the daemon check the change. If values are unknown, tofu asks again during the apply.</summary>
    /// <param name="prior">For a replacement, tofu asks a second time, with the baseline but without the state.</param>
    public Plan PlanChange(Snapshot prior, Value config, Warn warn)
    {
        var plan = Plan.Of(schema, prior.State, config);
        if (!prior.State.IsNull)
        {
            _managed.Add(prior.State["id"]);
            if (plan.Replacing.IsEmpty)
            {
                CheckUpdate(prior.State, plan.State, config.IsKnown, warn);
            }
        }
        else if (config["name"].AsText is { } name)
        {
            _plannedNames.Add(name);
            if (config.IsKnown)
            {
                CheckCreation(plan.State, hasPredecessor: !prior.Baseline.IsNull, warn);
            }
        }

        return plan;
    }

    /// <param name="planned">Null deletes the object.</param>
    /// <exception cref="IncompleteException">The object exists, although its creation has failed.</exception>
    public Snapshot Apply(Snapshot prior, Value planned, Warn warn)
    {
        lock (_turns.GetOrAdd((planned.IsNull ? prior.State : planned)["name"], _ => new Lock()))
        {
            if (planned.IsNull)
            {
                Delete(prior.State, warn);
                return Snapshot.None;
            }

            return prior.Applied(schema, planned, prior.State.IsNull ? Create(planned, warn) : resource.Update(prior.State, planned, warn));
        }
    }

    private void CheckUpdate(Value prior, Value planned, bool isKnown, Warn warn)
    {
        Claim(prior);
        if (isKnown && !planned.Equals(prior))
        {
            resource.CheckUpdate(prior, planned, warn);
        }
    }

    private void CheckCreation(Value planned, bool hasPredecessor, Warn warn)
    {
        Value existing = resource.Find(planned);
        if (!existing.IsNull && !hasPredecessor)
        {
            Claim(existing);
        }

        // tofu plans a tainted resource like a new one, after it has refreshed it.
        if (existing.IsNull || _managed.Contains(existing["id"]))
        {
            resource.CheckCreation(planned, replaces: hasPredecessor || !existing.IsNull, warn);
            return;
        }

        CheckAdoption(planned, existing);
        warn($"{Describe(planned)} exists already with this configuration, so it is adopted instead of created; "
            + "that is right after an interrupted apply, and wrong if another resource or workspace manages it");
    }

    private Value Create(Value planned, Warn warn)
    {
        Value existing = resource.Find(planned);
        Value acquired = existing.IsNull ? CreateNew(planned, warn) : Adopt(planned, existing, warn);
        _acquired.Add(acquired["id"]);
        return acquired;
    }

    private Value CreateNew(Value planned, Warn warn)
    {
        resource.Create(planned, warn);
        try
        {
            return resource.Complete(planned, warn);
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Request)
        {
            throw new IncompleteException(failure.Problem, Snapshot.Of(resource.Find(planned)));
        }
    }

    private Value Adopt(Value planned, Value existing, Warn warn)
    {
        if (_acquired.Contains(existing["id"]))
        {
            throw Duplicate(existing);
        }

        CheckAdoption(planned, existing);
        return resource.Update(existing, planned, warn);
    }

    /// <summary>If two resources shared an object, the removal of one would delete the object of the other one.</summary>
    private void Claim(Value state)
    {
        if (!state["id"].IsNull && !_claimed.TryAdd(state["id"], true))
        {
            throw Duplicate(state);
        }
    }

    private ProblemException Duplicate(Value state) =>
        ProblemException.Invalid($"two resources describe {Describe(state)}", null, "give one of them another name");

    /// <summary>An adopted object is deleted with its resource, so the name alone must not be enough.</summary>
    private void CheckAdoption(Value planned, Value existing)
    {
        if (!resource.IsResultOf(planned))
        {
            throw new ProblemException(new Problem(
                ErrorCode.AlreadyExists,
                $"{Describe(planned)} exists already, and was not created from this configuration in this directory and workspace",
                [$"choose another name, or manage the existing one with tofu import and the id {existing["id"].AsText ?? existing["name"].AsText}"],
                null));
        }
    }

    private void Delete(Value state, Warn warn)
    {
        // This happens with create_before_destroy, and if a resource has a new address in the configuration.
        if (_acquired.Contains(state["id"]))
        {
            warn($"{Describe(state)} was neither deleted nor replaced, because its successor has the same name and configuration");
            return;
        }

        resource.Delete(state, warn);
    }

    private string Describe(Value state) => $"{resource.Noun} '{state["name"].AsText}'";
}
