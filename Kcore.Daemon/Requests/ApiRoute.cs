using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Events;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>Who may use a route. Higher roles are included.</summary>
internal enum Audience
{
    Admin,

    /// <summary>An operator who is not limited to some VMs.</summary>
    OperatorOfAll,
    Operator,

    /// <summary>A viewer who is not limited to some VMs.</summary>
    ViewerOfAll,
    Viewer,

    /// <summary>Needs no token.</summary>
    Anybody,
}

/// <param name="IsFlag">The value is true or false.</param>
/// <param name="IsList">The parameter can be repeated.</param>
internal sealed record QueryParameter(string Name, bool IsFlag = false, bool IsList = false);

/// <summary>Everything about one public route. <see cref="Declaration"/> creates it.</summary>
/// <param name="Target">
/// The path, followed by the names of its query parameters: <c>/v1/vms?dryRun!&amp;plannedNetwork*</c>. <c>!</c> marks a flag, and <c>*</c> a parameter that
/// can be repeated.
/// </param>
/// <param name="Id">The name of the method in generated clients. It must not change.</param>
/// <param name="Text">Markdown. The first sentence is the summary.</param>
/// <param name="Request">A type of <see cref="Contracts.ApiJson"/>, <see cref="Stream"/> for bytes, or null for no body.</param>
/// <param name="Answer">As the request, or <see cref="string"/> for plain text. Null if the connection changes to another protocol.</param>
internal sealed record ApiRoute(string Method, Audience Audience, string Target, string Id, string Text, Type? Request, Type? Answer, RequestDelegate Serve)
{
    /// <summary>The query parameter that selects VMs before a limit applies. For a limited user, the gate sets it.</summary>
    public const string VmPatterns = "vms";

    public string Path { get; } = Target.Split('?')[0];

    public ImmutableArray<QueryParameter> Query { get; } =
        [.. Target.Split('?', '&').Skip(1).Select(word => new QueryParameter(word.TrimEnd('!', '*'), word.EndsWith('!'), word.EndsWith('*')))];

    /// <summary>Query parameters that have no effect without another one.</summary>
    public ImmutableArray<(string Parameter, string Other)> Needs { get; init; } = [];

    /// <summary>The request can revoke its own token, and is answered all the same.</summary>
    public bool Revokes { get; init; }

    /// <summary>A user who must still add a second factor may use the route.</summary>
    public bool IsForSetup { get; init; }

    /// <summary>The events that the loop of the VM records for the request, or that a GET causes. They name its user.</summary>
    public ImmutableArray<EventType> Events { get; init; } = [];

    /// <summary>What viewers and operators see of the answer. The <see cref="RouteTable"/> demands it, unless the path names a VM of the caller.</summary>
    public AnswerFilter? Filter { get; init; }

    /// <summary>Whether <c>{name}</c> in the path is a VM.</summary>
    public bool NamesVm => Path.StartsWith(Routes.Vms + "/", StringComparison.Ordinal);

    public Role Role => Audience switch
    {
        Audience.Anybody or Audience.Viewer or Audience.ViewerOfAll => Role.Viewer,
        Audience.Operator or Audience.OperatorOfAll => Role.Operator,
        _ => Role.Admin,
    };

    public bool NeedsAllVms => Audience is Audience.ViewerOfAll or Audience.OperatorOfAll;

    public string Requirement => Audience == Audience.Anybody ? "no token" : $"the role {Account.NameOf(Role)}{(NeedsAllVms ? " for all VMs" : "")}";

    /// <returns>Null if the request is not for a public route.</returns>
    public static ApiRoute? Of(HttpContext context) => context.GetEndpoint()?.Metadata.GetMetadata<ApiRoute>();

    /// <summary>Whether the role and the scope of an account suffice. The objects that a request names are checked separately.</summary>
    public bool Admits(Account account) => account.Role >= Role && (!NeedsAllVms || account.Vms is null);

    /// <summary>Whether a login must add a second factor before it may use the route.</summary>
    public bool AwaitsTotp(Grant grant) => grant.MustAddTotp && !IsForSetup && Audience != Audience.Anybody;

    /// <summary>Adds a step before the handler, which may forward the request instead.</summary>
    public ApiRoute Through(Func<HttpContext, RequestDelegate, Task> step) => this with { Serve = context => step(context, Serve) };

    public ApiRoute Shows(AnswerFilter filter) => this with { Filter = filter };

    public ApiRoute Causes(params ImmutableArray<EventType> events) => this with { Events = events };

    /// <summary>Refuses parameters without the one that gives them an effect.</summary>
    public ApiRoute OnlyWith(string other, params string[] parameters) => this with { Needs = [.. Needs, .. parameters.Select(p => (p, other))] };
}
