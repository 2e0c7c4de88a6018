using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Persistence;

/// <summary>The kernel refuses to flush a character device, so such a file stands for a failing disk.</summary>
public sealed class FileSyncTests
{
    [Fact]
    public void A_failed_flush_is_reported()
    {
        using SafeFileHandle device = File.OpenHandle("/dev/null", FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        using var stream = new FileStream(device, FileAccess.Write);
        Assert.Throws<IOException>(() => FileSync.Flush(device));
        Assert.Throws<IOException>(() => FileSync.Flush(stream));
        Assert.Throws<IOException>(() => FileSync.FlushData(device));
    }
}
