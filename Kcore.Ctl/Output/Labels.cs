namespace Kcore.Ctl.Output;

/// <summary>Formats a description as lines of label, colon and value. The values are aligned.</summary>
/// <param name="margin">Text before every line.</param>
internal sealed class Labels(string margin = "")
{
    private const string Indentation = "  ";

    /// <summary>An indented line has no label, and may begin with columns.</summary>
    private readonly List<(string? Label, string? Columns, string Value)> _lines = [];

    public Labels Add(string label, string? value)
    {
        _lines.Add((label, null, Printable.Of(value)));
        return this;
    }

    /// <summary>Adds an indented line below the previous label.</summary>
    public Labels Indent(string? text)
    {
        _lines.Add((null, null, Printable.Of(text)));
        return this;
    }

    /// <summary>Adds an indented row of a small table.</summary>
    /// <param name="columns">All cells before the state, with their padding.</param>
    public Labels Row(string columns, string state)
    {
        _lines.Add((null, Printable.Of(columns), Printable.Of(state)));
        return this;
    }

    public Labels Indent(IEnumerable<string> texts)
    {
        foreach (string text in texts)
        {
            Indent(text);
        }

        return this;
    }

    public void Write(TextWriter output)
    {
        int width = _lines.Max(line => line.Label?.Length ?? 0) + 2;
        foreach ((string? label, string? columns, string value) in _lines)
        {
            if (label is not null)
            {
                string shown = value.TrimEnd();
                Paragraph.Write(output, margin + $"{label}:".PadRight(shown.Length == 0 ? 0 : width), shown);
            }
            else if (columns is not null)
            {
                Paragraph.Write(output, margin + Indentation + columns, value);
            }
            else
            {
                Paragraph.Write(output, margin + Indentation + value);
            }
        }
    }
}
