using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>Writes an error to standard error, either as text or, with <c>-o json</c>, as one JSON object.</summary>
internal static class ErrorText
{
    public static void Write(TextWriter error, ProblemException failure, OutputFormat format, bool colour)
    {
        Problem problem = failure.Problem;
        if (format == OutputFormat.Json)
        {
            error.WriteLine(JsonText.Text(writer => Write(writer, problem), indented: false));
            return;
        }

        string label = colour ? "\u001b[1;31mError:\u001b[0m" : "Error:";
        error.WriteLine($"{label} {problem.Code}: {Printable.Of(problem.Message)}");
        foreach (string detail in problem.Details)
        {
            error.WriteLine($"  {Printable.Of(detail)}");
        }

        if (!string.IsNullOrEmpty(problem.Next))
        {
            bool isSuggestion = failure is CommandFailure { IsSuggestion: true };
            error.WriteLine(Printable.Of(isSuggestion ? problem.Remedy!.Line("Did you mean") : problem.Remedy!.Line()));
        }
    }

    private static void Write(Utf8JsonWriter writer, Problem problem)
    {
        writer.WriteStartObject();
        writer.WriteString("code", problem.Code.ToString());
        writer.WriteString("message", problem.Message);
        writer.WriteStartArray("details");
        foreach (string? detail in problem.Details)
        {
            writer.WriteStringValue(detail);
        }

        writer.WriteEndArray();
        if (problem.Next is not null)
        {
            writer.WriteString("next", problem.Next);
        }

        if (problem.Remedy?.Condition is not null)
        {
            writer.WriteString("condition", problem.Remedy.Condition);
        }

        writer.WriteEndObject();
    }
}
