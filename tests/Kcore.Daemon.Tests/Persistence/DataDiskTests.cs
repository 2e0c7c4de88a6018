using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Tests.Persistence;

public sealed class DataDiskTests
{
    private const long Mebibyte = 1L << 20;

    [Theory]
    [InlineData(0, "the disk of /var/lib/kcore is full: 0 MiB are free")]
    [InlineData(15, "the disk of /var/lib/kcore is nearly full: 15 MiB are free")]
    public void A_disk_without_room_for_the_log_is_named_with_a_command_that_finds_what_fills_it(int free, string expected)
    {
        string finding = DataDisk.FindingOf("/var/lib/kcore", DataDisk.Problem("/var/lib/kcore", free * Mebibyte)!).TextInCheck;

        Assert.StartsWith(expected, finding, StringComparison.Ordinal);
        Assert.EndsWith("; du -xh -d 3 $(findmnt -no TARGET -T /var/lib/kcore) | sort -h | tail", finding, StringComparison.Ordinal);
    }

    [Fact]
    public void A_disk_with_room_is_no_finding() => Assert.Null(DataDisk.Problem("/var/lib/kcore", 16 * Mebibyte));

    [Fact]
    public void A_directory_that_is_gone_is_a_finding() =>
        Assert.Contains("/nowhere/kcore", Assert.Single(new DataDisk("/nowhere/kcore").Findings).Text, StringComparison.Ordinal);
}
