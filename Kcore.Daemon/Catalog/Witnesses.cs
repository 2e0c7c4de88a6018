using Kcore.Contracts;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>Keeps guests, their disks and their networks off the nodes that only vote.</summary>
internal static class Witnesses
{
    /// <param name="wanted">What this node is asked to take, in the plural.</param>
    /// <exception cref="RefusedException">FailedPrecondition: this node is a witness.</exception>
    public static void Exclude(LocalNode self, string wanted)
    {
        if (self.IsWitness)
        {
            throw Refusal(self.Name, wanted, "--target-node");
        }
    }

    /// <param name="wanted">What the node is asked to take, in the plural.</param>
    /// <param name="flag">The flag of <c>kctl</c> that names the node.</param>
    /// <exception cref="RefusedException">FailedPrecondition: the node is a witness.</exception>
    public static void Exclude(NodeId node, CatalogSnapshot now, string wanted, string flag)
    {
        if (now.IsWitness(node))
        {
            throw Refusal(now.NameOf(node), wanted, flag);
        }
    }

    private static RefusedException Refusal(string node, string wanted, string flag) =>
        Errors.Precondition($"node {node} is a witness and takes no {wanted}", Remedy.ListNodes, $"{flag} can name another node");
}
