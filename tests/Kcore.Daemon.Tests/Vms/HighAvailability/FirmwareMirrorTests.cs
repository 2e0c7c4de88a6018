using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Sends UEFI variables and the state of a TPM to the real services of the node with the copy.</summary>
public sealed class FirmwareMirrorTests : IAsyncLifetime
{
    private readonly CopyNode _node = new();
    private readonly FirmwareMirror _mirror = new();
    private readonly List<FirmwareUpdate> _sent = [];
    private bool _losesAnswers;

    private FirmwareFiles Own => FirmwareFiles.Beside(Path.Combine(_node.Directories.Data, "own.raw"));

    private FirmwareFiles Copy => _node.Directories.Of(CopyNode.Vm.Name).Firmware;

    public async ValueTask InitializeAsync() => await _node.AnnounceAsync(CopyNode.Vm);

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public async Task Only_changes_are_sent_also_if_size_and_time_of_a_file_stay_the_same()
    {
        await UpdateAsync();
        await WriteAsync(Own.Variables, "order 1");
        await WriteAsync(Own.Tpm, "key 1");
        await WriteAsync(Own.Variables, "order 2");
        await WriteAsync(Own.Tpm, "key 2");
        await UpdateAsync();
        File.Delete(Own.Tpm);
        await UpdateAsync();

        Assert.Equal([(true, false), (false, true), (true, false), (false, true)], _sent.Select(u => (u.Variables.Length > 0, u.Tpm.Length > 0)));
        Assert.Equal(["order 2", "key 2"], Copy.All.Select(File.ReadAllText));
    }

    [Fact]
    public async Task After_a_lost_answer_even_the_previous_content_is_sent_again()
    {
        await WriteAsync(Own.Tpm, "key 1");
        _losesAnswers = true;
        await Assert.ThrowsAsync<IOException>(() => WriteAsync(Own.Tpm, "key 2"));
        _losesAnswers = false;

        await WriteAsync(Own.Tpm, "key 1");

        Assert.Equal("key 1", await File.ReadAllTextAsync(Copy.Tpm));
    }

    [Fact]
    public async Task An_update_is_refused_if_it_is_late_or_from_another_node_or_after_a_takeover()
    {
        await WriteAsync(Own.Tpm, "key 1");
        await WriteAsync(Own.Tpm, "key 2");
        FirmwareUpdate late = _sent[0], next = late with { ReadAt = TimeSpan.MaxValue };

        Assert.Equal(
            ErrorCode.Unavailable, Assert.Throws<RefusedException>(() => _node.Store.StoreFirmware(TestFacts.B, CopyNode.Vm.Id, 1, late)).Problem.Code);
        Assert.Throws<RefusedException>(() => _node.Store.StoreFirmware(TestFacts.C, CopyNode.Vm.Id, 1, next));
        _node.Table.Change(_node.Record, vm => vm with { Phase = VmPhase.Ready });
        Assert.Throws<RefusedException>(() => _node.Store.StoreFirmware(TestFacts.B, CopyNode.Vm.Id, 1, next));

        Assert.Equal("key 2", await File.ReadAllTextAsync(Copy.Tpm));
    }

    [Theory]
    [InlineData(12, 0)] // The section is removed.
    [InlineData(16, 20)] // The header has the new length, and the section the old one.
    [InlineData(19, 255)] // The section ends behind the file.
    public async Task A_state_that_swtpm_is_resizing_is_not_sent(int at, byte value)
    {
        byte[] whole =
            [.. "nilmptws"u8, 1, 0, 192, 0, 192, 0, 0, 0, 13, 0, 0, 0, 32, .. new byte[171], 2, 1, 0, 10, 0, 0, 0, 0, 0, 13, 7, 7, 7, .. new byte[19]];
        byte[] torn = [.. whole];
        torn[at] = value;
        await File.WriteAllBytesAsync(Own.Tpm, torn);
        await File.WriteAllBytesAsync(Own.Pending.Tpm, whole);

        Task update = UpdateAsync();
        await Task.WhenAny(update, Task.Delay(100));
        Own.Pending.MoveTo(Own);
        await update;

        Assert.False(TpmState.IsTorn(whole));
        Assert.Equal(whole, await File.ReadAllBytesAsync(Copy.Tpm));
    }

    private async Task WriteAsync(string path, string text)
    {
        await File.WriteAllTextAsync(path, text);
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);
        await UpdateAsync();
    }

    private Task UpdateAsync() => _mirror.UpdateAsync(
        Own,
        (update, _) =>
        {
            _sent.Add(update);
            _node.Store.StoreFirmware(TestFacts.B, CopyNode.Vm.Id, 1, update);
            return _losesAnswers ? Task.FromException(new IOException("the answer is lost")) : Task.CompletedTask;
        },
        TimeProvider.System,
        CancellationToken.None);
}
