using System.Collections.Frozen;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// A file with parts of the host's configuration as they were before Kcore changed them. It is written before a change, so that they can be restored after any
/// number of restarts. An invalid file counts as empty. Then nothing is restored, which is harmless.
/// </summary>
internal abstract class HostJournal<T>
    where T : notnull
{
    private readonly JsonRecordFile<Dictionary<string, T>> _file;

    /// <exception cref="IOException">The file exists but cannot be read.</exception>
    protected HostJournal(string path, JsonTypeInfo<Dictionary<string, T>> type)
    {
        _file = new(path, type);
        Before = (_file.Read() ?? []).ToFrozenDictionary(StringComparer.Ordinal);
    }

    public FrozenDictionary<string, T> Before { get; private set; }

    public void Remember(string name, T before)
    {
        if (!Before.TryGetValue(name, out T? known) || !known.Equals(before))
        {
            Save(new Dictionary<string, T>(Before, StringComparer.Ordinal) { [name] = before });
        }
    }

    public void Forget(string name)
    {
        Dictionary<string, T> rest = new(Before, StringComparer.Ordinal);
        if (rest.Remove(name))
        {
            Save(rest);
        }
    }

    public void Clear() => Save([]);

    private void Save(Dictionary<string, T> entries)
    {
        _file.Write(entries.Count == 0 ? null : entries);
        Before = entries.ToFrozenDictionary(StringComparer.Ordinal);
    }
}

/// <summary>The host-wide settings that Kcore changed, by path below /proc/sys.</summary>
internal sealed class SysctlJournal(string path) : HostJournal<SysctlMemory>(path, JournalJson.Default.DictionaryStringSysctlMemory);

/// <summary>The host's devices that Kcore made bridge ports. The value is true if the device was up before.</summary>
internal sealed class UplinkJournal(string path) : HostJournal<bool>(path, JournalJson.Default.DictionaryStringBoolean);

/// <param name="Before">The value before Kcore changed the setting for the first time.</param>
/// <param name="Ours">The value that Kcore wrote. If the present value differs, another program has changed the setting, and it is not restored.</param>
internal sealed record SysctlMemory(string Before, string Ours);

[JsonSerializable(typeof(Dictionary<string, SysctlMemory>))]
[JsonSerializable(typeof(Dictionary<string, bool>))]
[JsonSerializable(typeof(string[]))]
internal sealed partial class JournalJson : JsonSerializerContext;
