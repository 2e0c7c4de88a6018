using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Tests.Reconciliation;

public sealed class StormLogTests
{
    private readonly RecordedLog _log = new();
    private readonly StormLog _storm;

    public StormLogTests() => _storm = new StormLog("changes", shown: 3, _log);

    [Fact]
    public void A_storm_is_one_line_after_its_first_messages()
    {
        int admitted = Enumerable.Range(0, 200).Count(i => _storm.Admits(i % 4 == 0 ? "dead" : "alive", TimeSpan.FromMilliseconds(100 * i)));
        _storm.Check(TimeSpan.FromSeconds(25));
        Assert.Empty(_log.Lines);

        _storm.Check(TimeSpan.FromSeconds(30));

        Assert.Equal(3, admitted);
        Assert.Equal("Further changes within 20 s: 148 alive, 49 dead", Assert.Single(_log.Lines));
        Assert.True(_storm.Admits("dead", TimeSpan.FromSeconds(31)));
    }

    [Fact]
    public void A_storm_without_end_is_told_once_a_minute()
    {
        int admitted = Enumerable.Range(0, 200).Count(i => _storm.Admits("alive", TimeSpan.FromSeconds(i)));

        Assert.Equal((3, 3), (admitted, _log.Lines.Count));
    }

    [Fact]
    public void Single_messages_are_all_logged()
    {
        Assert.All(Enumerable.Range(0, 20), i => Assert.True(_storm.Admits("alive", StormLog.Calm * i)));
        Assert.Empty(_log.Lines);
    }
}
