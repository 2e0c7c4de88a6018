using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Tests.Vms;

public sealed class HostMemoryTests
{
    private const long GiB = 1L << 30;
    private const string Meminfo = "MemTotal:       67108864 kB\nMemFree:         1048576 kB\nMemAvailable:    3145728 kB\n";

    [Theory]
    [InlineData(32, 2, 33)]
    [InlineData(1, 2, 3)]
    [InlineData(500, 2, 64)]
    public void The_cache_of_ZFS_above_its_minimum_is_available(long size, long minimum, long available)
    {
        string arcstats =
            $"9 1 0x01 123 33456 2710 9184\nname    type data\nc       4    7\nc_min   4    {minimum * GiB}\ndata_size  4    5\nsize    4    {size * GiB}\n";
        Assert.Equal(new HostMemory(64 * GiB, available * GiB), HostMemory.Parse(Meminfo, arcstats));
    }

    [Fact]
    public void Without_ZFS_the_number_of_the_kernel_counts()
    {
        Assert.Equal(new HostMemory(64 * GiB, 3 * GiB), HostMemory.Parse(Meminfo, ""));
        Assert.Equal(new HostMemory(1024, null), HostMemory.Parse("MemTotal: 1 kB\n", ""));
        Assert.InRange(HostMemory.Available(), 1, HostMemory.Read().TotalBytes);
    }
}
