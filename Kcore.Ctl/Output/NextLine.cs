using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>Ends a report with the command that helps, in the form that errors use.</summary>
internal static class NextLine
{
    public static void Write(TextWriter output, string? command)
    {
        if (!string.IsNullOrEmpty(command))
        {
            output.WriteLine(Printable.Of(Remedy.Run(command).Line()));
        }
    }
}
