using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Platform;

/// <summary>
/// Reports the next write or truncation of files, with one instance of inotify(7) and one thread for the daemon. Each watch ends with its
/// first event. A <see cref="FileSystemWatcher"/> would receive an event for each write of a guest. Thread-safe.
/// </summary>
internal sealed class FileChanges
{
    // From sys/inotify.h. An event of a file has no name, and begins with the number of its watch.
    private const int CloseOnExec = 0x80000, EventBytes = 16;
    private const uint Modified = 0x2, OneShot = 0x8000_0000;

    private readonly Dictionary<int, TaskCompletionSource> _watches = [];
    private readonly Lock _gate = new();
    private int _descriptor = -1;

    /// <summary>The task never ends if the file is missing, or if the host has no more watches.</summary>
    public Task NextOf(string path)
    {
        var next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            int watch = TryOpen() ? AddWatch(_descriptor, Encoding.UTF8.GetBytes(path + '\0'), Modified | OneShot) : -1;

            // A file that is watched already keeps its number.
            return watch < 0 || _watches.TryAdd(watch, next) ? next.Task : _watches[watch].Task;
        }
    }

    private bool TryOpen()
    {
        if (_descriptor >= 0)
        {
            return true;
        }

        _descriptor = Open(CloseOnExec);
        if (_descriptor >= 0)
        {
            new Thread(Read) { IsBackground = true, Name = "file changes" }.Start();
        }

        return _descriptor >= 0;
    }

    private void Read()
    {
        using var handle = new SafeFileHandle(_descriptor, ownsHandle: true);
        using var events = new FileStream(handle, FileAccess.Read, bufferSize: 0);
        byte[] buffer = new byte[256 * EventBytes];
        for (int count = events.Read(buffer); count > 0; count = events.Read(buffer))
        {
            lock (_gate)
            {
                for (int at = 0; at < count; at += EventBytes)
                {
                    _watches.Remove(BitConverter.ToInt32(buffer, at), out TaskCompletionSource? waiting);
                    waiting?.SetResult();
                }
            }
        }
    }

    [DllImport("libc", EntryPoint = "inotify_init1")]
    private static extern int Open(int flags);

    [DllImport("libc", EntryPoint = "inotify_add_watch")]
    private static extern int AddWatch(int descriptor, byte[] path, uint mask);
}
