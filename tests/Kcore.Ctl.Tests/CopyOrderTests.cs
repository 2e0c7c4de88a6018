using Kcore.Transfers.Offsite;

namespace Kcore.Ctl.Tests;

/// <summary>The order and the retention of offsite copies, with clocks that are wrong.</summary>
public sealed class CopyOrderTests
{
    private static readonly DateTimeOffset _start = new(2027, 3, 1, 12, 0, 0, TimeSpan.Zero);

    private readonly List<ResticSnapshot> _all = [];

    [Fact]
    public void Copies_keep_the_order_in_which_they_were_made_whatever_the_clocks_say()
    {
        var random = new Random(1);
        for (int i = 0; i < 200; i++)
        {
            Copy(random.Next(-1000, 1000) + (i / 1000.0), $"series-{random.Next(3)}");

            Assert.Equal(Enumerable.Reverse(_all), CopyOrder.NewestFirst(_all, _start.AddDays(random.Next(-1000, 1000))));
        }
    }

    [Fact]
    public void The_late_copy_of_an_older_backup_does_not_hide_a_newer_one_of_another_series()
    {
        Copy(2, "nightly");
        Copy(3, "monthly", made: 1);

        Assert.Equal(_all, CopyOrder.NewestFirst(_all, _start.AddDays(4)));
    }

    [Fact]
    public void A_copy_of_a_released_version_is_ordered_by_its_date_unless_that_is_in_the_future()
    {
        Copy(2);
        _all.AddRange(((int[])[1, 3, 400]).Select(day => new ResticSnapshot($"{day}", _start.AddDays(day), ["/db"], ["vm-1"])));

        Assert.Equal([3, 2, 1, 400], DaysOf(CopyOrder.NewestFirst(_all, _start.AddDays(4))));
    }

    [Theory]
    [InlineData(new[] { 0, 1, 5, 8 }, 9, new[] { 0, 1 })]
    [InlineData(new[] { 0, 1, 2 }, 400, new int[0])]
    [InlineData(new[] { 0, 1, 400 }, 3, new int[0])]
    [InlineData(new[] { 0, 400, 2, 10 }, 11, new[] { 0, 2 })]
    [InlineData(new[] { 0, -400, 2 }, 3, new int[0])]
    [InlineData(new[] { 0, 10 }, -400, new int[0])]
    public void One_wrong_date_prunes_no_copy_of_the_last_week(int[] copies, int today, int[] expired)
    {
        Array.ForEach(copies, day => Copy(day));

        Assert.Equal(expired, DaysOf(CopyOrder.Expired(Enumerable.Reverse(_all), 7, _start.AddDays(today))));
    }

    private static int[] DaysOf(ResticSnapshot[] snapshots) => [.. snapshots.Select(snapshot => (snapshot.Time - _start).Days)];

    private void Copy(double day, string series = "nightly", double? made = null)
    {
        var tags = new CopyTags("vm-1", series, _start.AddDays(made ?? day));
        tags = tags with { Order = CopyOrder.Next(_all, tags, _start.AddDays(day)) };
        _all.Add(new ResticSnapshot($"{_all.Count}", _start.AddDays(day), ["/db"], tags.ToString().Split(',')));
    }
}
