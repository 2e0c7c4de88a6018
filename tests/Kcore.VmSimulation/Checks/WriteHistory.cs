using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Checks;

/// <summary>What the guests have written. Each write has a number that is unique in the run, and goes to one of some places of a disk.</summary>
/// <remarks>A write stores its number, or zeroes its place.</remarks>
internal sealed class WriteHistory(Scheduler scheduler) : IGuestObserver
{
    private static readonly long[] FewPlaces = [64 << 10, 80 << 10, 256 << 10, 512 << 10, 768 << 10];
    private static readonly long[] ManyPlaces = [.. Enumerable.Range(4, 56).Select(block => block * (16L << 10))];

    /// <summary>For each place: the content of the last flushed write, and of later ones.</summary>
    private readonly Dictionary<(string Vm, string Node, long At), HashSet<long>> _allowed = [];

    /// <summary>The flushed writes that no guest has overwritten and no user has given up.</summary>
    private readonly Dictionary<long, (string Vm, string Node, long At)> _precious = [];

    /// <summary>The completed writes that the next flush of their guest covers.</summary>
    private readonly List<Unflushed> _unflushed = [];

    /// <summary>The last write that has begun at each place.</summary>
    private readonly Dictionary<(string Vm, string Node, long At), long> _begun = [];

    /// <summary>The last zeroing that has begun at each place.</summary>
    private readonly Dictionary<(string Vm, string Node, long At), long> _zeroed = [];

    /// <summary>The contents that were found right since the last flush.</summary>
    private readonly HashSet<(string Vm, string Node, object Pages)> _accepted = [];

    /// <summary>The VMs that a user has failed over to an outdated replica, until their next write.</summary>
    private readonly HashSet<string> _outdated = [];

    private long _last;

    public long FlushedWrites { get; private set; }

    /// <summary>Whether guests write one place after the other. A gap in a copy then lasts longer, but the checks are slower.</summary>
    public bool IsSequential { get; set; }

    public bool HasVariables { get; init; }

    private long[] Places => IsSequential ? ManyPlaces : FewPlaces;

    public long[] NumbersIn(FileContent content) => Array.ConvertAll(Places, at => NumberAt(content, at));

    public GuestWrite[] BeginWrites(string vm, long guest, GraphNode disk, int count)
    {
        int first = IsSequential ? (int)(_last % Places.Length) : scheduler.Random.Next(Places.Length);
        _outdated.Remove(Wish.FirstNameOf(vm));
        return [.. Enumerable.Range(first, Math.Min(count, Places.Length)).Select(place => BeginWrite(vm, guest, disk, Places[place % Places.Length]))];
    }

    public void Flushed(string vm, long guest, GraphNode disk)
    {
        // A failed flush has dropped the pages, and Linux reports this to every process that has the file open.
        bool IsCovered(Unflushed write) => write.Guest == guest && write.Place.Node == disk.Name;
        foreach (Unflushed write in _unflushed.Where(w => IsCovered(w) && w.File.Failures == w.Failures && _begun[w.Place] == w.Number))
        {
            scheduler.Note($"guest {vm} has flushed {(write.IsZero ? "zeros" : $"write {write.Number}")} to {disk.Name} at {write.Place.At >> 10} KiB");
            _allowed[write.Place] = [write.IsZero ? 0 : write.Number];
            FlushedWrites++;
            if (!write.IsZero)
            {
                _precious[write.Number] = write.Place;
            }
        }

        _unflushed.RemoveAll(IsCovered);
        _accepted.Clear();
    }

    /// <summary>Returns what is wrong with the content of a disk. Null if it has every flushed write.</summary>
    public string? FaultOf(string vm, string node, FileContent content)
    {
        foreach (long at in _accepted.Contains((vm, node, content.Pages)) ? [] : Places)
        {
            if (!Allowed(vm, node, at).Contains(NumberAt(content, at)))
            {
                return $"{node} has write {NumberAt(content, at)} instead of {string.Join(" or ", Allowed(vm, node, at))} at {at >> 10} KiB";
            }
        }

        _accepted.Add((vm, node, content.Pages));
        return null;
    }

    /// <summary>Returns what is wrong with a file now, or after a power cut.</summary>
    public string? FaultOf(string vm, string node, Inode file) =>
        FaultOf(vm, node, file.Content) ?? (FaultOf(vm, node, file.Flushed) is { } fault ? $"after a power cut, {fault}" : null);

    /// <summary>Returns null unless the boot disk of a VM on a machine has a flushed write that is later than its UEFI variables.</summary>
    public string? FaultOfVariables(Machine machine, string vm)
    {
        if (!HasVariables || _outdated.Contains(Wish.FirstNameOf(vm)) || machine.Find(machine.FilesOf(vm).Disk) is not { } disk)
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
        return copy => NumbersIn(copy).Zip(allowed, Places).All(place => place.First > last || place.Second.Contains(place.First)
            || (place.First == 0 && _zeroed.GetValueOrDefault(KeyOf(vm, node, place.Third)) > last));
    }

    /// <summary>Accepts that a user has given a disk another content.</summary>
    public void Rebase(string vm, string node, FileContent content)
    {
        Array.ForEach(Places, at => _allowed[KeyOf(vm, node, at)] = [NumberAt(content, at)]);
        _accepted.Clear();
    }

    /// <summary>Accepts that a user lets a VM continue with an outdated replica. The later writes must stay in some file.</summary>
    public void Permit(string vm, string node, Inode replica)
    {
        Array.ForEach(Places, at => Allowed(vm, node, at).UnionWith([NumberAt(replica.Content, at), NumberAt(replica.Flushed, at)]));
        _outdated.Add(Wish.FirstNameOf(vm));
    }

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

    private GuestWrite BeginWrite(string vm, long guest, GraphNode disk, long at)
    {
        var write = new Unflushed(++_last, scheduler.OneIn(8), KeyOf(vm, disk.Name, at), guest, disk.File, disk.File.Failures);
        _precious.Remove(NumberAt(disk.File.Content, at));
        Allowed(vm, disk.Name, at).Add(write.IsZero ? 0 : write.Number);
        _begun[write.Place] = write.Number;
        if (write.IsZero)
        {
            _zeroed[write.Place] = write.Number;
        }

        BlockRequest request = write.IsZero ? BlockRequest.Zero(at) : BlockRequest.Write(at, BitConverter.GetBytes(write.Number));
        return new GuestWrite(write.Number, request, () => _unflushed.Add(write));
    }

    private HashSet<long> Allowed(string vm, string node, long at) =>
        _allowed.TryGetValue(KeyOf(vm, node, at), out HashSet<long>? known) ? known : _allowed[KeyOf(vm, node, at)] = [0];

    /// <param name="Failures">As <see cref="Inode.Failures"/> before the write.</param>
    private sealed record Unflushed(long Number, bool IsZero, (string Vm, string Node, long At) Place, long Guest, Inode File, int Failures);
}
