using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Vms.Images;

public sealed class SparseFileTests
{
    [Fact]
    public void A_disk_is_never_shortened()
    {
        string path = Path.GetTempFileName();
        try
        {
            File.WriteAllText(path, "payroll");
            using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
            Assert.Contains(
                "can only grow", Assert.Throws<RefusedException>(() => SparseFile.SetLength(new LinuxFile(file), 3)).Message, StringComparison.Ordinal);
            SparseFile.SetLength(new LinuxFile(file), 10);
            Assert.Equal(10, RandomAccess.GetLength(file));
        }
        finally
        {
            File.Delete(path);
        }
    }

    [Fact]
    public void A_length_that_the_file_system_does_not_support_is_refused_with_its_size()
    {
        string path = Path.GetTempFileName();
        try
        {
            Assert.SkipWhen(new DriveInfo(path).DriveFormat == "tmpfs", "tmpfs supports every length");
            using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
            RefusedException refused = Assert.Throws<RefusedException>(() => SparseFile.SetLength(new LinuxFile(file), long.MaxValue));
            Assert.Equal(ErrorCode.InvalidArgument, refused.Problem.Code);
            Assert.Contains("8388608 TiB", refused.Message, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(path);
        }
    }
}
