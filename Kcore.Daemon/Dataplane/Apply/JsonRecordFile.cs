using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>A small file that records a change of the host before it is made, so that the change can be undone after a crash.</summary>
internal sealed class JsonRecordFile<T>(string path, JsonTypeInfo<T> type)
    where T : class
{
    private const int FileMax = 1024 * 1024;

    /// <returns>Null if there is no record, or if the file is damaged. Then nothing is undone, which is harmless.</returns>
    /// <exception cref="IOException">The file exists but cannot be read.</exception>
    public T? Read()
    {
        try
        {
            return new FileInfo(path) is { Exists: true, Length: <= FileMax } ? JsonSerializer.Deserialize(File.ReadAllBytes(path), type) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Replaces the record. Null deletes it, so that Kcore leaves nothing behind.</summary>
    /// <exception cref="IOException">The disk is full or cannot be written.</exception>
    public void Write(T? record)
    {
        if (record is null)
        {
            File.Delete(path);
            return;
        }

        DurableFile.Write(path, JsonSerializer.SerializeToUtf8Bytes(record, type));
    }
}
