using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>Ends a report with the command that helps, in the form that errors use.</summary>
internal static class NextLine
{
    public static void Write(TextWriter output, string? command)
    {
        if (!string.IsNullOrEmpty(command))
        {
            Write(output, Remedy.Run(command));
        }
    }

    /// <summary>Only a condition is wrapped, because the user may copy the command.</summary>
    public static void Write(TextWriter output, Remedy next)
    {
        string line = Printable.Of(next.Line());
        if (next.Condition is null)
        {
            output.WriteLine(line);
        }
        else
        {
            Paragraph.Write(output, line);
        }
    }
}
