using Kcore.TestKit.Lan;

namespace Kcore.TestKit;

/// <summary>The package under test, which <c>./dev deb</c> builds.</summary>
public static class PackageFile
{
    /// <summary>File that overrides <c>out/kcore.deb</c> of the repository.</summary>
    public const string Variable = "KCORE_DEB";

    private static string? Chosen => Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } file ? file : null;

    /// <summary>Returns why no package can be tested, or null. If only programs were chosen, the package may have older code.</summary>
    public static string? WhyNot() =>
        Binaries.Chosen is not null && Chosen is null ? $"needs the package: use ./dev test --native, or set {Variable}" : null;

    /// <summary>The package of the provider, which is beside that of Kcore.</summary>
    public static string Provider => Path.Combine(Path.GetDirectoryName(Find())!, "terraform-provider-kcore.deb");

    public static string Find()
    {
        FileInfo file = new(Chosen ?? Path.Combine(Repository.Root, "out/kcore.deb"));
        return file.Exists
            ? (file.ResolveLinkTarget(returnFinalTarget: true) ?? file).FullName
            : throw new FileNotFoundException($"{file} does not exist: run ./dev deb, or set {Variable}.");
    }
}
