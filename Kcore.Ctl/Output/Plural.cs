namespace Kcore.Ctl.Output;

internal static class Plural
{
    /// <summary>Returns a number with its noun, such as <c>1 network</c> or <c>2 networks</c>.</summary>
    public static string Of(long count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";
}
