using System.Text.Json.Nodes;
using Kcore.TestKit;
using Kcore.Transfers;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>The part of the backups that each run of a schedule reads.</summary>
public sealed partial class BackupCommandTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(0.5)]
    public void Runs_read_a_part_each_and_every_backup_within_a_week(double days)
    {
        BackUp(0);
        BackUp(0.1);
        Assert.Null(ReadPart(days));
        Assert.All(Listed("readAt"), Assert.Null);

        for (double day = 2 * days; day <= 14; day += days)
        {
            Assert.Null(ReadPart(day));
            if (day is 7 or 14)
            {
                Assert.All(Listed("readAt"), at => Assert.InRange((DateTimeOffset)at!, _start.AddDays(day - 7), _start.AddDays(day)));
            }
        }
    }

    [Fact]
    public void Damage_that_a_run_finds_is_listed_for_the_backups_that_need_the_block_and_makes_the_next_backup_full()
    {
        BackUp(0);
        byte[][] content = Change(10);
        string second = BackUp(content, 0.1).File;
        BackUp(content, 0.2);
        BackUp(0.3);
        FlipData(second, keepsTime: true);

        string? damage = Assert.Single(Enumerable.Range(1, 7).Select(day => ReadPart(day)), found => found is not null);

        Assert.Contains(second, damage, StringComparison.Ordinal);
        Assert.Equal([false, true, true, false], Listed("damage").Select(found => found is not null));
        Made next = BackUp(8);
        Assert.Null(next.BasedOn);
        Assert.Equal(_content[next.File], Restore(Share));
    }

    [Fact]
    public void A_check_counts_as_a_reading_and_a_torn_history_as_none()
    {
        BackUp(0);
        Assert.Equal(ExitCode.Done, Run(3, "backup", "check", "--from", Share).Code);
        Assert.Equal(_start.AddDays(3), (DateTimeOffset)Assert.Single(Listed("readAt"))!);

        File.WriteAllText(Path.Combine(Share, Vm, "verified"), "{\"Disks\":{");

        Assert.Null(Assert.Single(Listed("readAt")));
        Assert.Null(ReadPart(4));
    }

    [Theory]
    [InlineData(1, 24)]
    [InlineData(5, 24)]
    [InlineData(32, 24)]
    [InlineData(32, 12)]
    [InlineData(32, 1)]
    public void The_samples_of_a_repository_cover_it_within_a_week(int parts, int hoursBetweenCopies)
    {
        var known = new KnownRepository([], Parts: parts, Sampled: _start);
        for (DateTimeOffset now = _start; now <= _start.AddDays(7) && known.Read < parts; now = now.AddHours(hoursBetweenCopies))
        {
            known = known.NeedsSample(now) ? known with { Read = known.Read + known.PartsDue(now), Sampled = now } : known;
        }

        Assert.Equal(parts, known.Read);
    }

    private string? ReadPart(double day)
    {
        TransferContext context = new JobRecorder().Context() with { Time = new SteppedTime(_start.AddDays(day)) };
        using var chain = new BackupChain(context, Share, Vm);
        return new RollingCheck(context, chain, pace: null) { BytesMin = 1, FileBytesMin = 1 }.Run();
    }

    private JsonNode?[] Listed(string member) =>
        [.. JsonNode.Parse(Run(20, "backup", "list", "--from", Share, "-o", "json").Out)!.AsArray().Select(backup => backup![member])];
}
