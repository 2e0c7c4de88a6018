using Kcore.Daemon.Vms.Replication;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class LinkWatchTests
{
    private static readonly TimeSpan Short = LinkWatch.SilenceLimit * 0.6;

    private readonly SteppedTime _time = new();
    private readonly LinkWatch _watch;

    public LinkWatchTests()
    {
        _watch = new LinkWatch(_time);
        _watch.Connected();
    }

    [Fact]
    public void A_link_is_silent_only_while_a_request_waits_too_long()
    {
        Assert.False(IsSilentAfter(TimeSpan.FromHours(1)));
        long sent = _watch.Sent();
        Assert.False(IsSilentAfter(Short));
        Assert.True(IsSilentAfter(Short));

        _watch.Answered(sent);

        Assert.False(IsSilentAfter(Short * 2));
        Assert.Equal(Short * 2, _watch.LongestDelay);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(TimeSpan.Zero, _watch.LongestDelay);
    }

    [Fact]
    public void A_slow_link_is_given_up_only_shortly_before_a_guest_would_give_up_its_request()
    {
        long[] sent = [.. Enumerable.Range(0, 9).Select(_ => _watch.Sent())];
        foreach (long request in sent[..^1])
        {
            Assert.False(IsSilentAfter(Short));
            _watch.Answered(request);
        }

        Assert.False(IsSilentAfter(Short));
        _watch.Answered(sent[^1]);
        Assert.True(_watch.IsSilent);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_new_connection_ends_the_silence_unless_a_request_was_lost(bool isLost)
    {
        _ = isLost ? _watch.Sent() : 0;
        _watch.Disconnected();
        Assert.False(IsSilentAfter(Short));

        _watch.Connected();
        _watch.Sent();
        _watch.Passed();

        Assert.Equal(isLost, IsSilentAfter(Short));
        _watch.Answered(_watch.Sent());
        Assert.False(IsSilentAfter(Short * 2));
    }

    [Fact]
    public void A_link_without_a_connection_is_silent_also_if_the_guest_is_idle()
    {
        _watch.Disconnected();

        Assert.True(IsSilentAfter(Short * 2));
    }

    [Fact]
    public void A_refusal_is_final()
    {
        _watch.Refused();
        _watch.Connected();

        Assert.True(_watch.IsSilent);
    }

    private bool IsSilentAfter(TimeSpan wait)
    {
        _time.Advance(wait);
        return _watch.IsSilent;
    }
}
