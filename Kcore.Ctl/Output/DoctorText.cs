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
            output.WriteLine($"{Printable.Of(check.Name).PadRight(width)}  {Highlight.Problem(output, Printable.Of(check.Result))}");
            foreach (string finding in check.Findings.OrEmpty().Append(check.Note).OfType<string>())
            {
                output.WriteLine(Printable.Of($"  {finding}"));
            }

            if (check.Next is { } next)
            {
                output.WriteLine(Printable.Of($"  -> {Remedy.Run(next)}"));
            }
        }
    }

    public static void Write(TextWriter output, VmDiagnosis diagnosis)
    {
        foreach (VmCheck check in diagnosis.Checks.OrEmpty())
        {
            string result = Printable.Of(check.Result), padding = new(' ', Math.Max(0, VmCheck.Warning.Length - result.Length));
            output.WriteLine($"{Printable.Of(check.Name),-7}  {Highlight.Problem(output, result)}{padding}  {Printable.Of(check.Text)}");
        }

        output.WriteLine();
        output.WriteLine(Printable.Of($"Verdict: {diagnosis.Verdict.Text}"));
        if (diagnosis.Verdict.Action is not null)
        {
            output.WriteLine(Printable.Of(diagnosis.Verdict.Action.Line()));
        }
    }
}
