using System.Text;

namespace Kcore.Ctl.Output;

/// <summary>Marks an output as a terminal. Passes all text on unchanged.</summary>
/// <param name="width">Returns the number of columns, which changes when the user resizes the window. Null if it is not known.</param>
internal sealed class TerminalWriter(TextWriter terminal, bool hasColours, Func<int?> width) : TextWriter
{
    public bool HasColours => hasColours;

    /// <summary>The number of columns. Null if it is not known.</summary>
    public int? Width => width();

    /// <summary>True for <c>-o wide</c>: tables keep their complete cells, and descriptions have their internal details.</summary>
    public bool IsWide { get; private init; }

    public override Encoding Encoding => terminal.Encoding;

    /// <summary>Returns a writer that keeps text for the same terminal.</summary>
    /// <param name="text">Receives the text.</param>
    public TerminalWriter For(TextWriter text) => new(text, hasColours, width);

    public TerminalWriter Wide() => new(terminal, hasColours, width) { IsWide = true };

    public override void Write(char value) => terminal.Write(value);

    public override void Write(string? value) => terminal.Write(value);

    public override void WriteLine(string? value) => terminal.WriteLine(value);

    public override void Flush() => terminal.Flush();
}
