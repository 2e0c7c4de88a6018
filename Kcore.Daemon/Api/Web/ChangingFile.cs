namespace Kcore.Daemon.Api.Web;

/// <summary>A file that the daemon replaces while the web process runs. Thread-safe.</summary>
/// <exception cref="IOException">The file cannot be read at the start.</exception>
internal sealed class ChangingFile<T>(string path, Func<string, T> parse)
{
    private readonly Lock _reading = new();
    private DateTime _changed = File.GetLastWriteTimeUtc(path);
    private T _value = parse(File.ReadAllText(path));

    public T Read()
    {
        lock (_reading)
        {
            try
            {
                if (File.GetLastWriteTimeUtc(path) is var changed && changed != _changed)
                {
                    (_value, _changed) = (parse(File.ReadAllText(path)), changed);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The daemon has not yet given the new file to this user.
            }

            return _value;
        }
    }
}
