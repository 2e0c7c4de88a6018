using Kcore.TestKit.Faults;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>What a guest with <see cref="BootSector.WritesRecords"/> has reported as flushed.</summary>
internal sealed class StormGuest(string name)
{
    private const int RecordBytes = 6, PageBytes = 4096, Pages = 4096;

    private readonly HashSet<string> _lines = [];
    private readonly SortedDictionary<int, byte[]> _records = [];

    public string Name => name;

    public int Last => _records.Keys.LastOrDefault();

    public int Reported => _lines.Count;

    /// <summary>Reads the console of the VM on a host, if there is one.</summary>
    /// <exception cref="InvalidOperationException">A number has two records: two guests have run, or one has lost a flushed write.</exception>
    public void Read(PowerCutHost host)
    {
        foreach (string line in LinesOf(host.PathOf(name, "console.log")).Where(l => l.Length == 2 * RecordBytes && l.All(c => c is >= 'a' and <= 'p')))
        {
            byte[]? record = _lines.Add(line) ? [.. line.Chunk(2).Select(digits => (byte)(digits[0] - 'a' + (16 * (digits[1] - 'a'))))] : null;
            if (record is not null && !_records.TryAdd(BitConverter.ToUInt16(record), record))
            {
                throw new InvalidOperationException($"{name} on {host.Node.Name} has written record {BitConverter.ToUInt16(record)} a second time");
            }
        }
    }

    /// <summary>Compares a raw file with the records up to a number, except those that the guest may have overwritten.</summary>
    /// <exception cref="InvalidOperationException">The file lacks one.</exception>
    public void Check(string path, int last)
    {
        byte[] disk = File.ReadAllBytes(path);
        foreach ((int number, byte[] record) in _records.Where(r => r.Key <= last && r.Key > last - (Pages / 2)))
        {
            if (!disk.AsSpan((1 + (number % Pages)) * PageBytes).StartsWith(record))
            {
                throw new InvalidOperationException($"{path} lacks the flushed record {number} of {last}");
            }
        }
    }

    /// <summary>Forgets the records that a roll back has taken from a disk.</summary>
    public void RollBack(string path)
    {
        int last = BitConverter.ToUInt16(File.ReadAllBytes(path), 512);
        Array.ForEach([.. _records.Keys.Where(number => number > last)], number => _records.Remove(number));
    }

    private static string[] LinesOf(string path)
    {
        try
        {
            return File.ReadAllLines(path);
        }
        catch (IOException)
        {
            return [];
        }
    }
}
