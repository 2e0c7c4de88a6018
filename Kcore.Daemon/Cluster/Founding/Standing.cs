namespace Kcore.Daemon.Cluster.Founding;

/// <summary>What a node knows of its cluster when it meets another one.</summary>
/// <param name="IsInUse">The cluster has allocated an address, or has something that a user made.</param>
/// <param name="Voters">0 if the node does not tell, because it has an older version.</param>
/// <param name="Moves">The node is alone in its cluster, and has the token of another one.</param>
/// <param name="Target">The cluster that its token names.</param>
internal readonly record struct Standing(UInt128 Id, bool IsInUse, int Voters = 1, bool Moves = false, UInt128? Target = null);
