namespace Kcore.Ctl.Commands.Arguments;

internal static class GivenText
{
    /// <summary>Trims the value of an option. An empty one counts as missing, because scripts pass variables that are not set.</summary>
    public static string? Of(string? text) => string.IsNullOrWhiteSpace(text) ? null : text.Trim();
}
