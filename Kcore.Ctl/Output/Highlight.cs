namespace Kcore.Ctl.Output;

/// <summary>Colours states, if the output is a terminal with colours.</summary>
internal static class Highlight
{
    private const string Red = "\u001b[31m", Green = "\u001b[32m", Yellow = "\u001b[33m", Plain = "\u001b[0m";

    /// <param name="text">A state, possibly followed by its reason, such as <c>Failed: the disk is full</c>.</param>
    public static string State(TextWriter output, string text)
    {
        int end = text.IndexOfAny([' ', ':', ',']);
        string state = end < 0 ? text : text[..end];
        string? colour = output is TerminalWriter { HasColours: true } ? ColourOf(state) : null;
        return colour is null ? text : $"{colour}{state}{Plain}{text[state.Length..]}";
    }

    /// <summary>Returns the number of columns that a text with colours takes.</summary>
    public static int WidthOf(string text) => text.Length - (text.AsSpan().Count(Plain) * (Red.Length + Plain.Length));

    private static string? ColourOf(string state) => state switch
    {
        "Failed" or "Unknown" or "Paused" or "dead" or "suspect" or "degraded" => Red,
        "failed" or "failure" or "silent" or "orphaned" or "NO" => Red,
        "warning" or "rebooting" => Yellow,
        "ok" or "alive" => Green,
        _ => null,
    };
}
