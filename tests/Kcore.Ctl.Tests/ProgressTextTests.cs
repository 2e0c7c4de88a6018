using System.Text;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using Kcore.TestKit;

namespace Kcore.Ctl.Tests;

public sealed class ProgressTextTests
{
    private const long MiB = 1 << 20;

    private readonly SteppedTime _time = new();
    private readonly StringWriter _error = new() { NewLine = "\n" };

    [Fact]
    public void A_terminal_gets_one_line_that_is_overwritten_and_keeps_the_figures_of_a_long_transfer()
    {
        using (ProgressText progress = Start(isTerminal: true))
        {
            progress.Show("VM 'web-01': Pulling");
            Transfer(progress, "image ubuntu-24.04", seconds: 4);
            progress.Show(new TransferProgress("disk", MiB, 2 * MiB));
            progress.Show("VM 'web-01': Starting");
        }

        Assert.Equal("image ubuntu-24.04: 152 of 601 MiB, 38 MiB/s, 11s left\n", Screen());
    }

    [Fact]
    public void A_log_gets_a_line_after_2_s_and_then_every_10_s()
    {
        using (ProgressText progress = Start(isTerminal: false))
        {
            progress.Show(new TransferProgress("disk", MiB, 2 * MiB));
            Transfer(progress, "image i", seconds: 13);
            progress.Show("VM 'web-01': Starting");
        }

        Assert.Equal("image i: 76 of 601 MiB, 38 MiB/s, 13s left\nimage i: 456 of 601 MiB, 38 MiB/s, 3s left\n", _error.ToString());
    }

    [Fact]
    public void A_further_pass_shows_its_own_speed_and_the_throttle()
    {
        using ProgressText progress = Start(isTerminal: true);
        Transfer(progress, "memory", 3);
        foreach (long done in (long[])[400, 438])
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            progress.Show(new TransferProgress("memory", done * MiB, 601 * MiB) { Pass = 2, ThrottlePercent = 30 });
        }

        Assert.Equal("memory: 438 of 601 MiB, 38 MiB/s, 4s left, pass 2, guest slowed by 30 %", Screen());
    }

    [Fact]
    public void A_further_round_of_a_disk_shows_its_own_speed()
    {
        using ProgressText progress = Start(isTerminal: true);
        Transfer(progress, "disk", 2);
        foreach (long done in (long[])[1, 39])
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            progress.Show(new TransferProgress("disk", done * MiB, 115 * MiB));
        }

        Assert.Equal("disk: 39 of 115 MiB, 38 MiB/s, 2s left", Screen());
    }

    private void Transfer(ProgressText progress, string what, int seconds)
    {
        for (int second = 0; second <= seconds; second++)
        {
            progress.Show(new TransferProgress(what, second * 38 * MiB, 601 * MiB));
            _time.Advance(TimeSpan.FromSeconds(second == seconds ? 0 : 1));
        }
    }

    private ProgressText Start(bool isTerminal) => new(new Surroundings(
        TextWriter.Null, _error, _ => null, _time, _time.Advance, ColourErrors: false, isTerminal, () => Stream.Null, CancellationToken.None));

    /// <summary>Returns what a terminal shows: the last text written to each line.</summary>
    private string Screen()
    {
        var screen = new StringBuilder();
        foreach (string line in _error.ToString().Split('\n'))
        {
            screen.Append(line.Split('\r')[^1]).Append('\n');
        }

        return screen.Replace("\u001b[?7l", "").Replace("\u001b[?7h", "").Replace("\u001b[K", "").Remove(screen.Length - 1, 1).ToString();
    }
}
