namespace Kcore.TestKit.Lan;

/// <summary>The programs under test.</summary>
public static class Binaries
{
    /// <summary>Directory that overrides <c>out/bin</c> of the repository. The short tests set it to <c>out/dev</c>.</summary>
    public const string Variable = "KCORE_BIN";

    public static string Daemon => Find("kcored");

    public static string Ctl => Find("kctl");

    internal static string? Chosen => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } directory ? directory : null;

    private static string Find(string name)
    {
        string path = Path.Combine(Chosen ?? Path.Combine(Repository.Root, "out/bin"), name);
        return File.Exists(path) ? path : throw new FileNotFoundException($"{path} does not exist: run ./dev build, or set {Variable}.");
    }
}
