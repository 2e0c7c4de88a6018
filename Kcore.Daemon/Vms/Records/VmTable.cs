using System.Buffers.Binary;
using System.Collections.Immutable;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The VMs of this node.</summary>
internal sealed class VmTable(StateDatabase database) : RecordTable<VmSet>(database, Read(database))
{
    /// <summary>The VMs whose records wait for <see cref="StorePostponed"/>.</summary>
    public Published<ImmutableHashSet<UInt128>> Postponed { get; } = new([]);

    /// <param name="decide">Receives the current VMs and returns the record to store, or null to store nothing.</param>
    public VmRecord? Change(Func<VmSet, VmRecord?> decide) => Change(
        decide,
        (now, vm) => new VmSet(now.Records.SetItem(vm.Name, vm)),
        Put);

    /// <summary>Ends the phase <see cref="VmPhase.Renaming"/>.</summary>
    public void Rename(VmRecord vm) => Change(
        now => now.Find(vm.Id) is { Phase: VmPhase.Renaming, NewName: { } name } old ? old with { Name = name, NewName = null, Phase = VmPhase.Ready } : null,
        (now, renamed) => new VmSet(now.Records.Remove(vm.Name).Add(renamed.Name, renamed)),
        Put);

    /// <summary>Changes one VM. Does nothing if the VM was deleted, even if a new one has the same name.</summary>
    public VmRecord? Change(VmRecord vm, Func<VmRecord, VmRecord> change) => Change(now => now.Find(vm.Name) is { } present && present.Id == vm.Id ? change(present) : null);

    /// <summary>Changes one VM also if the database is full. Only for a change whose loss in a crash is harmless.</summary>
    public VmRecord? ChangeEvenIfFull(VmRecord vm, Func<VmRecord, VmRecord> change) => Change(
        now => now.Find(vm.Id) is { } present ? change(present) : null,
        (now, changed) => new VmSet(now.Records.SetItem(changed.Name, changed)),
        Put,
        postpone: changed => Postponed.Replace(Postponed.Current.Add(changed.Id)));

    /// <exception cref="StorageException">The records stay postponed.</exception>
    public void StorePostponed()
    {
        lock (Turn)
        {
            foreach (VmRecord vm in Postponed.Current.Select(Current.Current.Find).OfType<VmRecord>())
            {
                Write(connection => Put(connection, vm));
            }

            Postponed.Replace([]);
        }
    }

    /// <param name="phase">Removes the record only in this phase, if it is given.</param>
    public void Remove(VmRecord vm, VmPhase? phase = null) => Change(
        now => now.Find(vm.Name) is { } present && present.Id == vm.Id && (phase ?? present.Phase) == present.Phase ? vm : null,
        (now, gone) => new VmSet(now.Records.Remove(gone.Name)),
        (c, gone) => SqlStatement.Run(c, "DELETE FROM vm WHERE id=$0", Uid.Bytes(gone.Id)));

    private static void Put(SqliteConnection connection, VmRecord vm) => SqlStatement.Run(
        connection, "INSERT INTO vm (id, body) VALUES ($0, $1) ON CONFLICT (id) DO UPDATE SET body=excluded.body", Uid.Bytes(vm.Id), VmJson.Write(vm));

    private static VmSet Read(StateDatabase database) => new(
        Read(database, "vm", (id, body) => VmJson.Read(body) ?? VmJson.ReadName(BinaryPrimitives.ReadUInt128BigEndian(id), body))
            .OrderBy(r => r.Phase == VmPhase.Unreadable)
            .DistinctBy(r => r.Name)
            .ToImmutableSortedDictionary(r => r.Name, r => r, StringComparer.Ordinal));
}

internal sealed record VmSet(ImmutableSortedDictionary<string, VmRecord> Records)
{
    /// <summary>Finds a VM that is being renamed under both names, so that no other VM takes one of its directories.</summary>
    public VmRecord? Find(string name) => Records.GetValueOrDefault(name) ?? Records.Values.FirstOrDefault(v => v.NewName == name);

    public VmRecord? Find(UInt128 id) => Records.Values.FirstOrDefault(v => v.Id == id);
}
