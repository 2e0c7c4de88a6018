namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Hands over the datagrams at the gossip port that are not gossip. Their protocol then needs no port of its own.</summary>
internal sealed class SideChannel
{
    /// <summary>Runs on the gossip thread and must not block. It gets untrusted input, and returns whether it has accepted it.</summary>
    public Func<ReadOnlySpan<byte>, bool>? Receiver { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Gets the questions for the cluster key.</summary>
    public KeyMail? Mail { get; init; }
}
