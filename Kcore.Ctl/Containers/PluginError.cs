using Kcore.Contracts;

namespace Kcore.Ctl.Containers;

/// <summary>Errors for container runtimes that show a single line.</summary>
internal static class PluginError
{
    public static string TextOf(Problem problem) =>
        string.Join("; ", [problem.Message, .. problem.Details, .. problem.Remedy is { } next ? [next.Line("next")] : (string[])[]]);
}
