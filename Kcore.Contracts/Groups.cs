using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Body of <c>POST /v1/groups</c>: a group of guests, and who may connect to them.</summary>
public sealed record CreateGroupRequest
{
    public required string Name { get; init; }

    /// <summary>Names of NICs. A name can end with <c>*</c>, which stands for any text.</summary>
    public ImmutableArray<string>? Members { get; init; }

    /// <summary>
    /// Who may connect to the members: <c>SOURCE:PORTS</c> or <c>SOURCE</c>, for example <c>web:5432</c>, <c>192.0.2.0/24:22,80</c> or <c>any:53/udp</c>. An empty
    /// list admits nobody. Null means that the group does not limit connections. A name stands for a group, or else for a guest.
    /// </summary>
    public ImmutableArray<string>? Allow { get; init; }

    /// <summary>
    /// What the members may connect to, in the same form as <see cref="Allow"/>, where the source is the destination. An empty list allows nothing. Null means that the
    /// group does not limit its members. A rule for <c>host</c> or for one address also lifts the limits that all guests have there.
    /// </summary>
    public ImmutableArray<string>? Outgoing { get; init; }
}

/// <summary>Body of <c>PATCH /v1/groups/{name}</c>: members and rules to add and to remove. All others stay.</summary>
public sealed record SetGroupRequest
{
    public ImmutableArray<string>? Members { get; init; }

    public ImmutableArray<string>? RemoveMembers { get; init; }

    /// <summary>Further rules of <see cref="CreateGroupRequest.Allow"/>. <c>none</c> removes the present ones.</summary>
    public ImmutableArray<string>? Allow { get; init; }

    /// <summary>Without its last rule, the group admits nobody.</summary>
    public ImmutableArray<string>? RemoveAllow { get; init; }

    /// <summary>Further rules of <see cref="CreateGroupRequest.Outgoing"/>. <c>none</c> removes the present ones.</summary>
    public ImmutableArray<string>? Outgoing { get; init; }

    public ImmutableArray<string>? RemoveOutgoing { get; init; }

    /// <summary>If true, the group loses its list of <see cref="Allow"/>, and no longer limits who may connect.</summary>
    public bool? LiftAllow { get; init; }

    /// <summary>If true, the group loses its list of <see cref="Outgoing"/>, and no longer limits its members.</summary>
    public bool? LiftOutgoing { get; init; }
}

/// <summary>One row of <c>kctl get groups</c>.</summary>
/// <param name="Nics">The number of present members.</param>
/// <param name="Spec">The request that creates the group again.</param>
public sealed record GroupSummary(string Name, int Nics, CreateGroupRequest Spec)
{
    /// <summary>The members that match no guest. Null if there are none.</summary>
    public ImmutableArray<string>? Unmatched { get; init; }

    /// <summary>Only in the list for one guest: the members that match it. Empty if it has only inherited the limits.</summary>
    public ImmutableArray<string>? MemberAs { get; init; }
}

/// <summary>One entry of <see cref="CreateGroupRequest.Members"/>.</summary>
/// <param name="Guests">The number of guests that it matches.</param>
public sealed record GroupPattern(string Member, int Guests);

/// <summary>A group with its members, and what its rules did since the rules of the hosts were last written as a whole.</summary>
/// <param name="Refused">Refused connections of the last hour.</param>
/// <param name="Unanswered">A sentence for each node whose counts are missing.</param>
public sealed record GroupDetail(
    string Name, CreateGroupRequest Spec, ImmutableArray<GroupMember> Members, ImmutableArray<GroupRuleCount> Rules, ImmutableArray<RefusedConnection> Refused, ImmutableArray<string> Unanswered)
{
    /// <summary>The rules of <see cref="CreateGroupRequest.Outgoing"/>. Null if there are none.</summary>
    public ImmutableArray<GroupRuleCount>? Outgoing { get; init; }

    public ImmutableArray<GroupPattern>? Patterns { get; init; }

    /// <summary>The forwarded ports that lead to members.</summary>
    public ImmutableArray<ForwardedPort>? Ports { get; init; }

    /// <summary>The number of further NICs in the group, which the caller may not see. Null if there are none.</summary>
    public int? HiddenNics { get; init; }
}

/// <summary>A NIC in a group.</summary>
/// <param name="Address">Null if Kcore does not know it.</param>
public sealed record GroupMember(string Name, string Network, string? Address, string Node);

/// <param name="Rule">A rule as in <see cref="CreateGroupRequest.Allow"/>.</param>
/// <param name="Admitted">The number of admitted connections. A UDP conversation counts again after some minutes, and other protocols count each packet.</param>
public sealed record GroupRuleCount(string Rule, long Admitted)
{
    /// <summary>True if no firewall group and no guest has the name in the rule, so that it allows nothing. Otherwise null.</summary>
    public bool? IsUnmatched { get; init; }
}

/// <summary>Connections that no rule allows.</summary>
/// <param name="Group">The group whose rules refused them.</param>
/// <param name="From">The name of a guest, or an address.</param>
/// <param name="At">The NIC that was protected. If <see cref="IsOutgoing"/> is true, the name of a guest or an address.</param>
/// <param name="Port">Protocol and port, for example <c>tcp 22</c>.</param>
/// <param name="Times">The number of refused packets. Clients repeat them several times.</param>
/// <param name="Next">The command that allows such connections.</param>
public sealed record RefusedConnection(string Group, string From, string At, string Port, long Times, DateTimeOffset Last, string Next)
{
    /// <summary>True if the group limits what the sender may connect to. Null if it limits who may connect to the receiver.</summary>
    public bool? IsOutgoing { get; init; }

    /// <summary>The rule that <see cref="Next"/> adds.</summary>
    public string? Rule { get; init; }
}
