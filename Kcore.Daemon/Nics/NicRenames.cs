using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Nics;

/// <summary>Gives the NIC of a stopped VM another name, and with it another device. Its MAC and its address stay.</summary>
internal sealed class NicRenames(LocalNode self, AttachmentTable table, IProposals proposals)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Idempotent: does nothing if the network has no NIC with the old name on this node.</summary>
    /// <exception cref="RefusedException">The log does not answer, or the name is taken. The NIC keeps its name.</exception>
    public async Task RenameAsync(string network, string name, string newName, CancellationToken token)
    {
        if (table.Current.Current.Wanted.FirstOrDefault(r => r.Name == name && r.NetworkName == network) is not { } nic)
        {
            return;
        }

        if (!nic.Local
            && await proposals.ProposeAsync(new ConsensusCommand.RenameLease(nic.Id, self.Id, newName), Timeout, token) is ConsensusResult.Refused refused)
        {
            throw Errors.Unavailable(refused.Text, Remedy.ShowVoters);
        }

        table.Change(now => now.Records.GetValueOrDefault(nic.Id) is not { } present ? null
            : now.Find(nic.Network, newName) is null && now.FreeSeed(newName) is { } seed ? present with { Name = newName, Device = DerivedNames.Tap(seed) }
            : throw Errors.Exists($"network '{network}' has a NIC '{newName}' already", Remedy.DetachNic(newName, network)));
    }
}
