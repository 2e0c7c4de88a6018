using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Tests.Vms.Backups;

public sealed class DirtyBitmapsTests
{
    private const string One = "11111111", Two = "22222222";

    [Fact]
    public void A_series_keeps_only_the_moment_that_the_next_backup_names()
    {
        DirtyBitmap[] present = [new($"{One}.00000001", 30), new($"{One}.00000002", 20), new($"{One}.00000003", 10), new($"{Two}.00000001", 30)];

        Assert.Equal([$"{One}.00000001", $"{One}.00000003"], DirtyBitmaps.Superfluous(present, new PointName($"{One}.00000004", $"{One}.00000002")).ToArray());
        Assert.Empty(DirtyBitmaps.Superfluous(present, new PointName("33333333.00000001", null)));
    }

    [Fact]
    public void Of_too_many_series_the_one_with_the_most_changes_is_forgotten()
    {
        DirtyBitmap[] present = [.. Enumerable.Range(0, 16).Select(i => new DirtyBitmap($"{10000000 + i}.00000001", i == 5 ? 99 : i))];

        Assert.Equal(["10000005.00000001"], DirtyBitmaps.Superfluous(present, new PointName($"{One}.00000001", null)).ToArray());
    }

    [Theory]
    [InlineData("11111111.1", null)]
    [InlineData("11111111.00000001", "x")]
    [InlineData("11111111.00000001", "11111111.00000001")]
    public void Another_name_is_refused(string id, string? since) => Assert.Throws<RefusedException>(() => PointName.Of(id, since));
}
