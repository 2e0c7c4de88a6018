using System.Text;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Tests.Programs;

public sealed class ProcessStatTests
{
    private const string Fields = " T 17 42 42 0 -1 4194304 90 0 0 0 300 25 0 0 20 0 1 0 987654 8581120 211 18446744073709551615 1 1";

    [Fact]
    public void Any_name_of_the_process_is_skipped()
    {
        var random = new Random(1);
        for (int i = 0; i < 1000; i++)
        {
            string name = new(random.GetItems<char>("() Z1\n", random.Next(16)));

            Assert.Equal(new ProcessStat('T', 17, 325, 987654, 211), ProcessStat.Parse(Encoding.ASCII.GetBytes($"42 ({name}){Fields}")));
        }
    }

    [Fact]
    public void A_line_that_ends_within_the_needed_fields_is_refused()
    {
        byte[] line = Encoding.ASCII.GetBytes($"42 (qemu){Fields}");

        Assert.All(Enumerable.Range(0, line.AsSpan().IndexOf(" 1844"u8)), length => Assert.Null(ProcessStat.Parse(line.AsSpan(0, length))));
    }

    [Fact]
    public void This_process_is_found() => Assert.True(ProcessStat.Read(Environment.ProcessId) is { StartTime: > 0, ResidentPages: > 0 });
}
