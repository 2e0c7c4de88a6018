using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Probes.Mesh;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

internal enum EntranceStep
{
    /// <summary>The node joins without the mesh, or is a member.</summary>
    None,

    /// <summary>No member has answered yet.</summary>
    Knocking,

    /// <summary>No member answers at its WireGuard port.</summary>
    Unanswered,

    /// <summary>The node needs the mesh, and the cluster changes to it.</summary>
    Waiting,

    /// <summary>The node needs the mesh, and the cluster changes to it only on a command.</summary>
    Refused,

    /// <summary>The node joins through the mesh.</summary>
    Entering,
}

/// <summary>How the attempts to join without the mesh have gone.</summary>
/// <param name="HasMetMember">A member has answered by TCP.</param>
/// <param name="Own">The addresses of this host.</param>
internal sealed record PlainJoin(bool HasMetMember, JoinRefusal? Refusal, IReadOnlyList<IPEndPoint> Own);

/// <summary>How far a node that looks for a cluster has come with the mesh. Pure.</summary>
/// <param name="Member">The member that decides this step. Null if none has answered.</param>
internal sealed record Entrance(EntranceStep Step, Greeting? Member = null)
{
    /// <summary>Longer than two attempts to connect by TCP.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(8);

    public static Entrance None { get; } = new(EntranceStep.None);

    /// <summary>The refusal that was known when this step was chosen.</summary>
    public JoinRefusal? Considered { get; init; }

    /// <param name="greetings">Those of the cluster that the node wants to join.</param>
    /// <param name="knockingSince">Null if the node knows no endpoint.</param>
    public static Entrance Of(IReadOnlyList<Greeting> greetings, PlainJoin plain, TimeSpan? knockingSince, TimeSpan now)
    {
        Greeting? inMesh = greetings.FirstOrDefault(greeting => greeting.From.Stance == MeshStance.On);
        if (inMesh is not null)
        {
            return new Entrance(EntranceStep.Entering, inMesh);
        }

        if (greetings is [] && knockingSince is null)
        {
            return None;
        }

        if (greetings is [])
        {
            return new Entrance(now - knockingSince < Timeout ? EntranceStep.Knocking : EntranceStep.Unanswered);
        }

        Greeting member = greetings.MinBy(greeting => greeting.Since)!;
        if (!NeedsMesh(greetings, plain, now - member.Since))
        {
            return None;
        }

        bool isRefused = greetings.All(greeting => greeting.From.Stance == MeshStance.OffUntilTold);
        return new Entrance(isRefused ? EntranceStep.Refused : EntranceStep.Waiting, member);
    }

    /// <summary>
    /// A closed port between private addresses is a firewall that the user can open, so a LAN never changes because of it.
    /// </summary>
    private static bool NeedsMesh(IReadOnlyList<Greeting> greetings, PlainJoin plain, TimeSpan waited)
    {
        bool hasIpv4 = plain.Own.Any(own => own.AddressFamily == AddressFamily.InterNetwork);
        if (!hasIpv4 || plain.Refusal?.Translated is not null)
        {
            return true;
        }

        bool hasFailed = plain.Refusal is { ConcernsPath: true } || (!plain.HasMetMember && waited >= Timeout);
        return hasFailed && greetings.All(IsFar);

        bool IsFar(Greeting greeting) =>
            AddressScope.IsPublic(greeting.Endpoint.Address) || !plain.Own.Any(own => own.Address.Equals(greeting.Seen?.Address));
    }
}
