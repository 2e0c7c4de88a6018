using Kcore.Daemon.Vms.Replication;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class CopyFlusherTests
{
    private readonly CopyFlusher _flusher;
    private int _syncs;
    private bool _isFailing;

    public CopyFlusherTests() => _flusher = new CopyFlusher(() => _syncs += _isFailing ? throw new IOException("bad sector") : 1);

    [Theory]
    [InlineData(1, true)]
    [InlineData(4, true)]
    [InlineData(5, false)]
    public async Task A_flush_is_expected_after_as_few_requests_as_before_the_last_one(int requests, bool isExpected)
    {
        await CommitAsync(requests);

        for (int i = 0; i < requests; i++)
        {
            Assert.False(_flusher.IsFlushExpected);
            _flusher.NoteRequest();
        }

        Assert.Equal(isExpected, _flusher.IsFlushExpected);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 2)]
    public async Task An_early_flush_answers_the_next_one_unless_a_write_has_followed(int laterWrites, int syncs)
    {
        _flusher.NoteRequest();
        await _flusher.FlushEarlyAsync();

        await CommitAsync(laterWrites);

        Assert.Equal(syncs, _syncs);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task The_error_of_an_early_flush_fails_every_later_one(int laterWrites)
    {
        _isFailing = true;
        await Assert.ThrowsAsync<IOException>(_flusher.FlushEarlyAsync);
        _isFailing = false;

        await Assert.ThrowsAsync<IOException>(() => CommitAsync(laterWrites));
        await Assert.ThrowsAsync<IOException>(() => CommitAsync(1));
    }

    private Task CommitAsync(int writes)
    {
        for (int i = 0; i < writes; i++)
        {
            _flusher.NoteRequest();
        }

        return _flusher.FlushAsync(isOfGuest: true);
    }
}
