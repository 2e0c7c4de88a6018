using System.Runtime.InteropServices;

namespace Kcore.Transfers.Programs;

/// <summary>The version of the running program.</summary>
public static class ProgramVersion
{
    /// <summary>Longest version that the catalog accepts, in characters.</summary>
    private const int MaxLength = 64;

    /// <summary>
    /// The version of the package if the program belongs to one, for example <c>0.2.0+20261230032434.5f0c2a91d7</c>. Otherwise the release number, for example
    /// <c>0.2.0</c>.
    /// </summary>
    public static string Current { get; } = Read(AppContext.BaseDirectory);

    /// <summary>The runtime of the program, for example <c>.NET 11.0.0</c>.</summary>
    public static string Runtime => RuntimeInformation.FrameworkDescription;

    /// <summary>Returns the version of the package to which a program in this directory belongs.</summary>
    /// <remarks>
    /// The package contains the version as a file. If the programs contained it, every commit would compile them again. The path is relative, because a
    /// program that was not installed must not report the version of an installed package.
    /// </remarks>
    public static string Read(string programDirectory)
    {
        string file = Path.Combine(programDirectory, "../share/kcore/version");
        try
        {
            if (File.Exists(file) && File.ReadAllText(file).Trim() is { Length: > 0 and <= MaxLength } version)
            {
                return version;
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A program that cannot read the file still knows its release number.
        }

        return typeof(ProgramVersion).Assembly.GetName().Version?.ToString(3) ?? "0.0.0";
    }
}
