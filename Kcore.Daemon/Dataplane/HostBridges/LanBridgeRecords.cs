using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Apply;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>The stored <see cref="LanBridge"/> of each network. Thread-safe.</summary>
internal sealed class LanBridgeRecords(JsonRecordFile<LanBridge[]> file, LocalNode self)
{
    private readonly Lock _writing = new();

    public ImmutableArray<LanBridge> All { get; private set; } = [.. file.Read() ?? []];

    public LanBridge? Of(string network) => All.FirstOrDefault(b => b.Network == network);

    public void Put(LanBridge bridge) => Replace(bridge.Network, [bridge]);

    public void Remove(string network) => Replace(network, []);

    /// <summary>Forgets the failures, so that the host tries again in its turn.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: no move has failed.</exception>
    public ChangeReceipt Retry()
    {
        string[] failed = [.. All.Where(b => b.Failure is not null).Select(b => b.Network)];
        if (failed.Length == 0)
        {
            throw Errors.Precondition($"no move of the address of {self.Name} to a bridge has failed", Remedy.ShowStatus);
        }

        Array.ForEach(failed, Remove);
        return new ChangeReceipt("retrying", "Network", string.Join(", ", failed), self.Name);
    }

    private void Replace(string network, LanBridge[] with)
    {
        using Lock.Scope one = _writing.EnterScope();
        LanBridge[] next = [.. All.Where(b => b.Network != network), .. with];
        file.Write(next.Length == 0 ? null : next);
        All = [.. next];
    }
}
