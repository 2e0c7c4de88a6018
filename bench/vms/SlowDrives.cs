using Kcore.TestKit.Processes;

namespace Kcore.Bench.Vms;

/// <summary>Makes each flush of a disk file take time, in every program that gets <see cref="Variables"/>.</summary>
internal sealed class SlowDrives : IDisposable
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <stdio.h>
        #include <string.h>
        #include <unistd.h>

        int fdatasync(int fd) {
          char link[40], path[512] = "";
          snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
          if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".raw")) usleep(MILLISECONDS * 1000);
          return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(fd);
        }

        // .NET opens libc by its name. The handle of the whole program also has the function above.
        void *dlopen(const char *name, int flags) {
          int is_libc = name && !strcmp(name, "libc.so.6");
          return ((void *(*)(const char *, int))dlsym(RTLD_NEXT, "dlopen"))(is_libc ? NULL : name, flags);
        }
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-slow-");

    private SlowDrives()
    {
    }

    /// <summary>The daemon starts QEMU with a clean environment, so QEMU gets the library from a script.</summary>
    public Dictionary<string, string> Variables => new() { ["LD_PRELOAD"] = Library, ["KCORE_VMS__QEMU"] = Qemu };

    private string Library => Path.Combine(_directory.FullName, "slow.so");

    private string Qemu => Path.Combine(_directory.FullName, "qemu-system-x86_64");

    public static async Task<SlowDrives> CreateAsync(int milliseconds)
    {
        var drives = new SlowDrives();
        drives._directory.UnixFileMode |= UnixFileMode.OtherRead | UnixFileMode.OtherExecute;
        string[] words = [$"-DMILLISECONDS={milliseconds}", "-O2", "-shared", "-fPIC", "-o", drives.Library, "-xc", "-"];
        (await Command.RunAsync("gcc", words, input: Source)).OrThrow();
        Executable.Write(drives.Qemu, $"#!/bin/sh\nLD_PRELOAD={drives.Library} exec /usr/bin/qemu-system-x86_64 \"$@\"\n");
        return drives;
    }

    public void Dispose() => _directory.Delete(recursive: true);
}
