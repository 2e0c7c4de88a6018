using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Checks;

/// <summary>What the guests have written. Each write has a number that is unique in the run, and goes to one of some places of a disk.</summary>
internal sealed class WriteHistory(Scheduler scheduler) : IGuestObserver
{
    private static readonly long[] FewPlaces = [64 << 10, 80 << 10, 256 << 10, 512 << 10, 768 << 10];
    private static readonly long[] ManyPlaces = [.. Enumerable.Range(4, 56).Select(block => block * (16L << 10))];

    /// <summary>For each place: the last flushed write, and later ones whose outcome the guest does not know.</summary>
    private readonly Dictionary<(string Vm, string Node, long At), HashSet<long>> _allowed = [];

    /// <summary>The flushed writes that no guest has overwritten and no user has given up.</summary>
    private readonly Dictionary<long, (string Vm, string Node, long At)> _precious = [];

    private long _last;

    public long FlushedWrites { get; private set; }

    /// <summary>Whether guests write one place after the other. A gap in a copy then lasts longer, but the checks are slower.</summary>
    public bool IsSequential { get; set; }

    public bool HasVariables { get; init; }

    private long[] Places => IsSequential ? ManyPlaces : FewPlaces;

    public long[] NumbersIn(FileContent content) => Array.ConvertAll(Places, at => NumberAt(content, at));

    public (long At, byte[] Page, Action Flushed) BeginWrite(string vm, GraphNode disk)
    {
        (long number, long at) = (++_last, IsSequential ? Places[_last % Places.Length] : scheduler.Pick(Places));
        HashSet<long> allowed = Allowed(vm, disk.Name, at);
        _precious.Remove(NumberAt(disk.File.Content, at));
        allowed.Add(number);
        return (at, BitConverter.GetBytes(number), Flushed);

        void Flushed()
        {
            scheduler.Note($"guest {vm} has flushed write {number} to {disk.Name} at {at >> 10} KiB");
            allowed.RemoveWhere(earlier => earlier < number);
            _precious[number] = KeyOf(vm, disk.Name, at);
            FlushedWrites++;
        }
    }

    /// <summary>Returns what is wrong with the content of a disk. Null if it has every flushed write.</summary>
    public string? FaultOf(string vm, string node, FileContent content)
    {
        foreach (long at in Places)
        {
            if (!Allowed(vm, node, at).Contains(NumberAt(content, at)))
            {
                return $"{node} has write {NumberAt(content, at)} instead of {Allowed(vm, node, at).Min()} at {at >> 10} KiB";
            }
        }

        return null;
    }

    /// <summary>Returns null unless the boot disk of a VM on a machine has a flushed write that is later than its UEFI variables.</summary>
    public string? FaultOfVariables(Machine machine, string vm)
    {
        if (!HasVariables || machine.Find(Machine.Directories.Of(vm).Disk) is not { } disk)
        {
            return null;
        }

        long stored = SimulatedQemu.VariablesOf(machine, vm);
        long later = NumbersIn(disk.Content).FirstOrDefault(n => n > stored && _precious.TryGetValue(n, out var place) && place.Vm == Wish.FirstNameOf(vm));
        return later == 0 ? null : $"the UEFI variables have write {stored}, and the disk has write {later}";
    }

    /// <summary>Returns a check for a copy that begins now: it must have every write that is flushed by now, or a later one.</summary>
    public Func<FileContent, bool> ExpectCopy(string vm, string node)
    {
        (long last, long[][] allowed) = (_last, [.. Places.Select(at => Allowed(vm, node, at).ToArray())]);
        return copy => NumbersIn(copy).Zip(allowed).All(place => place.First > last || place.Second.Contains(place.First));
    }

    /// <summary>Accepts that a user has given a disk another content.</summary>
    public void Rebase(string vm, string node, FileContent content) => Array.ForEach(Places, at => _allowed[KeyOf(vm, node, at)] = [NumberAt(content, at)]);

    /// <summary>Accepts the loss of the writes in a file that a user deletes, unless the VM still needs them.</summary>
    public void GiveUp(FileContent content)
    {
        foreach (long number in NumbersIn(content).Where(n => _precious.TryGetValue(n, out var place) && !_allowed[place].Contains(n)))
        {
            _precious.Remove(number);
        }
    }

    /// <summary>Removes and describes the flushed writes that no file has any more.</summary>
    /// <param name="isDeleted">Whether a user has deleted a VM. This names its boot disk and its snapshots, but not its data disks.</param>
    public string[] TakeLost(IEnumerable<FileContent> files, Func<string, bool> isDeleted)
    {
        var lost = _precious.ExceptBy(files.Where(file => file.Length > Places[^1]).SelectMany(NumbersIn), write => write.Key).ToList();
        lost.ForEach(write => _precious.Remove(write.Key));
        return
        [
            .. from write in lost
               where !isDeleted(write.Value.Vm) || (write.Value.Node != VmDisk.Boot && _allowed[write.Value].Contains(write.Key))
               select $"write {write.Key} to {write.Value.Node} of {write.Value.Vm}",
        ];
    }

    private static (string Vm, string Node, long At) KeyOf(string vm, string node, long at) => (Wish.FirstNameOf(vm), node, at);

    private static long NumberAt(FileContent content, long at) => content.Pages.TryGetValue(at, out byte[]? page) ? BitConverter.ToInt64(page) : 0;

    private HashSet<long> Allowed(string vm, string node, long at) =>
        _allowed.TryGetValue(KeyOf(vm, node, at), out HashSet<long>? known) ? known : _allowed[KeyOf(vm, node, at)] = [0];
}
