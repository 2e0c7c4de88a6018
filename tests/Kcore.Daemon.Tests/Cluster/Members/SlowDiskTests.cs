using Kcore.Daemon.Persistence;
using Kcore.Gossip;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Cluster.Members;

/// <summary>The gossip loop and its disk. Probes never wait for the disk, but the node's own facts always do.</summary>
[Trait("Category", "long")]
public sealed class SlowDiskTests
{
    [Fact]
    public async Task A_disk_that_hangs_keeps_own_facts_back_and_nothing_else()
    {
        await using var pair = new GossipPair();
        await pair.MeetAsync();
        await pair.A.PutAsync("before");
        await pair.B.SeesAsync(_ => pair.B.Shows(pair.A.Id, "before"));

        Task put;
        ulong digest = pair.A.View.Current.Digest;
        using (pair.A.HangDisk())
        {
            put = pair.A.PutAsync("late");

            // Meanwhile A must receive B's facts and answer B's probes. The delay is longer than the time after which B would declare A dead.
            await pair.B.PutAsync("other");
            await pair.A.SeesAsync(_ => pair.A.Shows(pair.B.Id, "other"));
            pair.B.Heard.Statuses.Clear();
            await Task.Delay(TimeSpan.FromSeconds(5));

            Assert.DoesNotContain(MemberStatus.Dead, pair.B.Heard.Statuses);
            Assert.False(put.IsCompleted);
            Assert.False(pair.B.Shows(pair.A.Id, "late"), "B was told of a fact that is not on A's disk");
            Assert.False(pair.A.Shows(pair.A.Id, "late"), "A acts on a fact of its own that is not on its disk");
            Assert.Equal(digest, pair.A.View.Current.Digest);
        }

        await put;
        Assert.True(pair.A.Shows(pair.A.Id, "late"));
        Assert.NotEqual(digest, pair.A.View.Current.Digest);
        await pair.B.SeesAsync(_ => pair.B.Shows(pair.A.Id, "late"));
        Assert.Equal(2UL, pair.A.StoredVersion());
    }

    [Fact]
    public async Task A_disk_that_hangs_for_long_counts_as_failed_so_that_the_node_can_say_so()
    {
        await using var pair = new GossipPair();
        await pair.MeetAsync();
        using (pair.A.HangDisk())
        {
            foreach (string key in (string[])["first", "second"])
            {
                await Assert.ThrowsAsync<StorageException>(() => pair.A.PutAsync(key).WaitAsync(Until.Timeout));
                await pair.B.SeesAsync(_ => pair.B.Shows(pair.A.Id, key));
            }
        }

        await Until.SeenAsync("both facts are stored", () => Task.FromResult(pair.A.StoredVersion() == 2 ? null : "not yet"));
    }

    [Fact]
    public async Task A_full_disk_fails_the_caller_not_the_cluster_and_the_rows_are_stored_when_there_is_room()
    {
        await using var pair = new GossipPair();
        await pair.MeetAsync();
        await pair.A.PutAsync("before");
        pair.A.Database.Read(c => SqlStatement.Query(c, "PRAGMA max_page_count=1", r => r.GetInt64(0)));
        byte[] large = new byte[1000];
        for (int i = 0; i < 100; i++)
        {
            // The existing pages have room for a few more rows.
            Task put = pair.A.Loop.SubmitAsync(new GossipInput.Put([new LocalWrite($"row{i}", 10, large)]), CancellationToken.None);
            if (await Record.ExceptionAsync(() => put) is { } refused)
            {
                Assert.IsType<StorageException>(refused);
                await pair.B.SeesAsync(_ => pair.B.Shows(pair.A.Id, $"row{i}"));
                Assert.False(pair.A.Heard.Works);
                pair.A.Database.Read(c => SqlStatement.Query(c, "PRAGMA max_page_count=100000", r => r.GetInt64(0)));
                await pair.A.PutAsync("after");
                Assert.Equal((ulong)i + 3, pair.A.StoredVersion());
                Assert.True(pair.A.Heard.Works);
                return;
            }
        }

        Assert.Fail("the disk was never full");
    }

    [Fact]
    public async Task Whatever_a_peer_has_seen_was_on_the_disk_before()
    {
        await using var pair = new GossipPair();
        await pair.MeetAsync();
        using CancellationTokenSource stop = new(Until.Timeout);
        Task writing = WriteAsync(pair.A, stop.Token);
        int looks = 0;
        Task shortest = Task.Delay(TimeSpan.FromSeconds(4));
        while (!stop.IsCancellationRequested && !(shortest.IsCompleted && looks > 10 && pair.A.StoredVersion() > 10))
        {
            // Read in this order: every fact that B has already received must be on A's disk by now.
            ulong seen = pair.B.View.Current.Entries.Where(e => e.Origin == pair.A.Id).Select(e => e.Version).DefaultIfEmpty().Max();
            ulong stored = pair.A.StoredVersion();
            Assert.True(seen <= stored, $"B knows version {seen}, the disk of A {stored}");
            looks++;
            await Task.Yield();
        }

        await stop.CancelAsync();
        await writing;
        Assert.True(looks > 10 && pair.A.StoredVersion() > 10, $"only {looks} comparisons of {pair.A.StoredVersion()} versions");
    }

    [Fact]
    public async Task What_was_taken_in_by_the_end_is_stored_before_the_loop_ends()
    {
        var pair = new GossipPair();
        await using (pair.ConfigureAwait(false))
        {
            await pair.MeetAsync();
            await pair.B.PutAsync("theirs");
            await pair.A.SeesAsync(_ => pair.A.Shows(pair.B.Id, "theirs"));
            await pair.StopAsync();

            Assert.Contains(new CatalogStore(pair.A.Database).Load().Entries, e => e.Origin == pair.B.Id && e.Key == "theirs");
        }
    }

    private static async Task WriteAsync(GossipPair.Side side, CancellationToken token)
    {
        for (int i = 0; !token.IsCancellationRequested; i++)
        {
            await side.PutAsync($"key{i % 50}-{i}");
        }
    }
}
