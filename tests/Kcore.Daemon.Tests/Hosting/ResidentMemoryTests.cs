using Kcore.Daemon.Hosting;

namespace Kcore.Daemon.Tests.Hosting;

public sealed class ResidentMemoryTests
{
    [Theory]
    [InlineData("r--p", "/opt/my tools/kcored", 0, 0, true)]
    [InlineData("r-xp", "/opt/my tools/kcored", 0, 0, true)]
    [InlineData("r--p", "/opt/my tools/kcored", 4, 0, false)]
    [InlineData("r--p", "/opt/my tools/kcored", 0, 4, false)]
    [InlineData("rw-p", "/opt/my tools/kcored", 0, 0, false)]
    [InlineData("r--p", "/usr/lib/libc.so.6", 0, 0, false)]
    public void Only_unchanged_data_of_the_program_is_released(string access, string path, int changed, int swapped, bool isReleased)
    {
        string[] lines =
        [
            $"1000-a000 {access} 01303000 fe:00 77        {path}", $"Anonymous:    {changed} kB", $"Swap:    {swapped} kB", "VmFlags: rd mr mw me sd ",
            "a000-b000 rw-p 00000000 00:00 0 ", "Anonymous:    0 kB", "VmFlags: rd wr",
        ];

        IEnumerable<string> released = ResidentMemory.UnchangedData(lines, "/opt/my tools/kcored").Select(range => $"{range.Start:x}-{range.End:x}");

        Assert.Equal(isReleased ? "1000-a000" : "", string.Concat(released));
    }
}
