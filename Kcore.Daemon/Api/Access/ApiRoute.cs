using System.Collections.Immutable;

namespace Kcore.Daemon.Api.Access;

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

/// <summary>One row of the <see cref="RouteTable"/>.</summary>
/// <param name="Target">The pattern as it is mapped, followed by the names of its query parameters: <c>/v1/vms?dryRun!&amp;update!</c>.</param>
/// <param name="Id">The name of the method in generated clients. It must not change.</param>
/// <param name="Text">Markdown. The first sentence is the summary.</param>
/// <param name="Request">A type of <see cref="Contracts.ApiJson"/>, <see cref="Stream"/> for bytes, or null for no body.</param>
/// <param name="Answer">As the request, or <see cref="string"/> for plain text. Null if the connection changes to another protocol.</param>
internal sealed record ApiRoute(string Method, Audience Audience, string Target, string Id, string Text, Type? Request, Type? Answer)
{
    public string Path { get; } = Target.Split('?')[0];

    public ImmutableArray<QueryParameter> Query { get; } =
        [.. Target.Split('?', '&').Skip(1).Select(word => new QueryParameter(word.TrimEnd('!', '*'), word.EndsWith('!'), word.EndsWith('*')))];

    /// <summary>Query parameters that have no effect without another one.</summary>
    public ImmutableArray<(string Parameter, string Other)> Needs { get; init; } = [];

    /// <summary>The request can revoke its own token, and is answered all the same.</summary>
    public bool Revokes { get; init; }

    public Role Role => Audience switch
    {
        Audience.Anybody or Audience.Viewer or Audience.ViewerOfAll => Role.Viewer,
        Audience.Operator or Audience.OperatorOfAll => Role.Operator,
        _ => Role.Admin,
    };

    public bool NeedsAllVms => Audience is Audience.ViewerOfAll or Audience.OperatorOfAll;

    public string Requirement => Audience == Audience.Anybody ? "no token" : $"the role {Account.NameOf(Role)}{(NeedsAllVms ? " for all VMs" : "")}";
}
