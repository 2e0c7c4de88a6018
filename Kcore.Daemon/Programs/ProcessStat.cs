using System.Globalization;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Programs;

/// <summary>The needed fields of /proc/PID/stat (proc_pid_stat(5)). A full host reads hundreds each second, so this creates no strings.</summary>
/// <param name="CpuTicks">The processor time in user mode and in kernel mode.</param>
/// <param name="StartTime">In clock ticks since boot.</param>
internal readonly record struct ProcessStat(char State, int ParentPid, long CpuTicks, ulong StartTime, long ResidentPages)
{
    /// <summary>The needed fields come first, and are much shorter.</summary>
    private const int BytesMax = 1024;

    /// <summary>Returns null if there is no such process, or if it has ended and its parent has not reaped it yet.</summary>
    public static ProcessStat? Read(int pid)
    {
        try
        {
            using SafeFileHandle file = File.OpenHandle(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/stat"), share: FileShare.ReadWrite);
            Span<byte> line = stackalloc byte[BytesMax];
            return Parse(line[..RandomAccess.Read(file, line, 0)]) is { State: not ('Z' or 'X') } stat ? stat : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <returns>Null if the line is incomplete.</returns>
    internal static ProcessStat? Parse(ReadOnlySpan<byte> line)
    {
        // The name is field 2, and can contain spaces and parentheses. The last parenthesis ends it.
        line = line[(line.LastIndexOf((byte)')') + 1)..];
        ProcessStat stat = default;
        int number = 2;
        foreach (Range range in line.Split((byte)' '))
        {
            ReadOnlySpan<byte> field = line[range];
            _ = long.TryParse(field, CultureInfo.InvariantCulture, out long value);
            stat = number switch
            {
                3 when field is [var state] => stat with { State = (char)state },
                4 => stat with { ParentPid = (int)value },
                14 or 15 => stat with { CpuTicks = stat.CpuTicks + value },
                22 => stat with { StartTime = (ulong)value },
                24 => stat with { ResidentPages = value },
                _ => stat,
            };
            if (++number > 25)
            {
                return stat;
            }
        }

        return null;
    }
}
