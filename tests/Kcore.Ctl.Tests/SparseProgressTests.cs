using Kcore.Contracts;
using Kcore.Transfers;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Holes take no time. If the progress counted them, the estimate of the remaining time would be far too long.</summary>
public sealed class SparseProgressTests : IDisposable
{
    private const string Vm = "web-01";
    private const int DataBytes = 3 << 20;
    private const long DiskBytes = 2L << 30;

    private readonly DirectoryInfo _share = Directory.CreateTempSubdirectory("kcore-sparse-");
    private readonly DiskDaemon _daemon = new(Vm) { ListsVms = true };
    private readonly List<TransferProgress> _steps = [];

    private TransferContext Context => new JobRecorder { OnProgress = _steps.Add }.Context(_daemon.Path);

    public void Dispose()
    {
        _daemon.Dispose();
        _share.Delete(recursive: true);
    }

    [Fact]
    public void A_backup_counts_only_data()
    {
        BackUp();

        AssertCountsOnlyData();
    }

    [Fact]
    public void A_check_counts_only_data()
    {
        string backup = BackUp();
        _steps.Clear();

        Assert.Null(BackupContent.Check(Context, backup));

        AssertCountsOnlyData();
    }

    private string BackUp()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-nbd"), "needs qemu-nbd (./dev setup installs it)");
        byte[] third = new byte[DataBytes / 3];
        new Random(1).NextBytes(third);
        foreach (string disk in DiskDaemon.Disks)
        {
            using FileStream file = File.Create(_daemon.FileOf(disk));
            file.SetLength(DiskBytes);
            foreach (long at in (long[])[0, DiskBytes / 4, DiskBytes / 2])
            {
                file.Position = at;
                file.Write(third);
            }
        }

        return Assert.Single(new BackupJob(_share.FullName, [Vm]) { IsNew = true }.Run(Context).Made).File;
    }

    private void AssertCountsOnlyData()
    {
        Assert.NotEmpty(_steps);
        Assert.All(_steps, step => Assert.Equal(DataBytes, step.TotalBytes));
        Assert.All(_steps.GroupBy(step => step.What), disk => Assert.Equal(DataBytes, disk.Last().DoneBytes));
    }
}
