using Kcore.Contracts;
using Kcore.Transfers;

namespace Kcore.Ctl.Output;

/// <summary>Prints what a job reports while it runs in kctl.</summary>
/// <param name="showsProgress">False if a script may read standard error.</param>
internal sealed class ConsoleReport(Surroundings surroundings, OutputFormat format, bool showsProgress) : IReport, IDisposable
{
    private readonly ProgressText _progress = new(surroundings);
    private string? _awaited;

    /// <summary>Whether the result of the job repeats its warnings, so that JSON and YAML have them in the document.</summary>
    public bool ResultHasWarnings { get; init; }

    /// <summary>The warnings that were printed.</summary>
    public HashSet<string> Warned { get; } = new(StringComparer.Ordinal);

    public void Progress(TransferProgress progress)
    {
        _awaited = null;
        if (showsProgress)
        {
            _progress.Show(progress);
        }
    }

    public void Activity(string text)
    {
        if (showsProgress)
        {
            _progress.Show(text);
        }
    }

    public void Waiting(string text)
    {
        if (text != _awaited)
        {
            _awaited = text;
            WriteLine(surroundings.Error, text);
        }
    }

    public void Note(string text)
    {
        if (format is OutputFormat.Table or OutputFormat.Wide)
        {
            WriteLine(surroundings.Out, text);
        }
    }

    public void Warn(string text)
    {
        if (!ResultHasWarnings || format is not (OutputFormat.Json or OutputFormat.Yaml))
        {
            Warned.Add(text);
            WriteLine(surroundings.Error, $"Warning: {text}");
        }
    }

    /// <summary>Removes the line of progress, so that the caller can print.</summary>
    public void Clear() => _progress.Clear();

    public void Dispose() => _progress.Dispose();

    private void WriteLine(TextWriter output, string text)
    {
        Clear();
        output.WriteLine(Printable.Of(text));
        output.Flush();
    }
}
