using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class DoctorText
{
    public static void Write(TextWriter output, DoctorReport report)
    {
        ImmutableArray<DoctorCheck> checks = [.. report.Checks.OrEmpty().Where(c => c is not null)];
        int width = checks.Select(c => (c.Name ?? "").Length).DefaultIfEmpty(0).Max();
        foreach (DoctorCheck check in checks)
        {
            output.WriteLine($"{Printable.Of(check.Name).PadRight(width)}  {Highlight.State(output, Printable.Of(check.Result))}");
            foreach (string finding in check.Findings.OrEmpty().Append(check.Note).OfType<string>())
            {
                Paragraph.Write(output, Printable.Of($"  {finding}"));
            }

            if (check.Next is { } next)
            {
                Paragraph.Write(output, Printable.Of($"  -> {Remedy.Run(next)}"));
            }
        }
    }

    public static void Write(TextWriter output, VmDiagnosis diagnosis)
    {
        foreach (VmCheck check in diagnosis.Checks.OrEmpty())
        {
            WriteCheck(output, check.Name, check.Result, check.Text);
        }

        WriteVerdict(output, diagnosis.Verdict.Text, diagnosis.Verdict.Action);
    }

    public static void Write(TextWriter output, TraceReport trace)
    {
        foreach (TraceStep step in trace.Steps.OrEmpty())
        {
            WriteCheck(output, step.Name, step.Result, step.Text);
        }

        WriteVerdict(output, trace.Verdict.Text, trace.Verdict.Action);
    }

    private static void WriteCheck(TextWriter output, string name, string result, string text)
    {
        string columns = $"{Printable.Of(name),-7}  {Highlight.State(output, Printable.Of(result).PadRight(VmCheck.Warning.Length))}  ";
        Paragraph.Write(output, columns, Printable.Of(text));
    }

    private static void WriteVerdict(TextWriter output, string text, Remedy? next)
    {
        output.WriteLine();
        Paragraph.Write(output, "Verdict: ", Printable.Of(text));
        if (next is not null)
        {
            NextLine.Write(output, next);
        }
    }
}
