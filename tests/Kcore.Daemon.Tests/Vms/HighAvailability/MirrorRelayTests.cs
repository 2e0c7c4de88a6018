using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Replication;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>A <see cref="ReplicationClient"/> plays QEMU. Like QEMU 10, it counts its cookies from 1.</summary>
public sealed class MirrorRelayTests : IAsyncLifetime
{
    private const int Size = 1 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-relay-").FullName;
    private readonly SteppedTime _time = new();
    private ServedCopy _copy = null!;
    private MirrorRelay _relay = null!;
    private Stream _connection = null!;
    private ReplicationClient _qemu = null!;

    private string Socket => Path.Combine(_directory, "mirror");

    public async ValueTask InitializeAsync()
    {
        _copy = new ServedCopy(Path.Combine(_directory, "copy"), Size);
        PeerConnection first = await _copy.ConnectAsync(default);
        await ReplicationClient.ConnectAsync(first.Stream, default);
        _relay = MirrorRelay.Start(Socket, Size, new RelayTarget(first, _copy.ConnectAsync), new TaskCompletionSource().Task, _time);
        await ConnectAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _connection.DisposeAsync();
        await _relay.DisposeAsync();
        await _copy.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Writes_complete_during_a_checkpoint_whatever_their_cookies_are()
    {
        using var allowed = new ManualResetEventSlim();
        _copy.BeforeFlush = () => allowed.Wait(Until.Timeout);
        Task checkpoint = _relay.CheckpointAsync("first", default);

        for (byte i = 1; i <= 16; i++)
        {
            await WriteAsync(i, [i]);
        }

        Assert.False(checkpoint.IsCompleted);
        allowed.Set();
        await checkpoint;
        Assert.Equal("first", _copy.Base);
        Assert.Equal(Enumerable.Range(0, 17).Select(i => (byte)i), (await File.ReadAllBytesAsync(_copy.Path)).Take(17));
    }

    [Fact]
    public async Task Older_data_never_overwrites_a_write_that_has_reached_the_replica_before_the_disk()
    {
        byte[] content = new byte[Size];
        new Random(1).NextBytes(content);
        string path = Path.Combine(_directory, "disk");
        await File.WriteAllBytesAsync(path, content);
        _relay.Expect(new RangeSet([new DiskRange(0, Size)]));

        content.AsSpan(70_000, 100_000).Fill(7);
        await WriteAsync(70_000, content[70_000..170_000]);
        content.AsSpan(300_000, 512).Clear();
        await _qemu.WriteZeroesAsync(300_000, 512, default);
        await _qemu.SettleAsync(default);
        await using HostFile disk = Host.Files.Open(path, OpenMode.Read);
        await _relay.FillAsync(disk, (_, _) => { }, default);

        byte[] found = await File.ReadAllBytesAsync(_copy.Path);
        Assert.True(content.AsSpan().SequenceEqual(found));
    }

    [Fact]
    public async Task A_write_to_a_silent_replica_is_answered_only_after_the_release()
    {
        await WriteAsync(0, [1]);
        _copy.Hang();
        Task waiting = WriteAsync(0, [2]);
        await Task.Delay(TimeSpan.FromMilliseconds(300));
        Assert.False(waiting.IsCompleted);

        await _relay.ReleaseAsync();

        // QEMU connects again, and repeats the write.
        await Assert.ThrowsAnyAsync<IOException>(() => waiting);
        await _connection.DisposeAsync();
        await ConnectAsync();
        await WriteAsync(0, [2]);
        Assert.False(_relay.IsConnected);
        Assert.Equal(1, (await File.ReadAllBytesAsync(_copy.Path))[0]);
    }

    private async Task ConnectAsync()
    {
        _connection = await Host.Current.ConnectAsync(Socket, default);
        _qemu = await ReplicationClient.ConnectAsync(_connection, default).WaitAsync(Until.Timeout);
    }

    private async Task WriteAsync(long at, byte[] data)
    {
        await _qemu.WriteAsync(at, data, default);
        await _qemu.SettleAsync(default).WaitAsync(Until.Timeout);
    }
}
