using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>A port of the hosts that leads to a guest.</summary>
/// <param name="Rule">As in <see cref="ChangeNetworkRequest.Unpublish"/>.</param>
/// <param name="Protocol"><c>tcp</c> or <c>udp</c>.</param>
/// <param name="Target">The name of a NIC, or a floating address.</param>
public sealed record ForwardedPort(string Network, string Rule, int Port, string Protocol, string Target, int TargetPort)
{
    /// <summary>As <see cref="NetworkSummary.Node"/>.</summary>
    public string? NetworkNode { get; init; }

    /// <summary>The only node that forwards the port. Null if all do.</summary>
    public string? Node { get; init; }

    /// <summary>The guest that has the target now. Null if there is none.</summary>
    public string? Guest { get; init; }

    /// <summary>Where clients reach the port. Empty if no live node forwards it.</summary>
    public required ImmutableArray<string> Urls { get; init; }

    /// <summary>The firewall groups whose rules decide who may connect. Empty if everybody may.</summary>
    public required ImmutableArray<string> LimitedBy { get; init; }
}
