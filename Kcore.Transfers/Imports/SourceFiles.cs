using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Finds the files that a description names. They may have been copied from another host.</summary>
/// <param name="description">The absolute path of the description.</param>
/// <param name="appliance">Null if the description may name any path.</param>
internal sealed class SourceFiles(string description, Appliance? appliance, ImportChoices choices)
{
    private readonly HashSet<FilePart> _found = [];

    /// <summary>Follows a symbolic link.</summary>
    public static string TargetOf(string path) => File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? Path.GetFullPath(path);

    public bool IsChosen(ForeignFile file) => choices.Files.ContainsKey(file.Key);

    /// <summary>Looks where the user says, or else at the path in the description and beside the description.</summary>
    /// <exception cref="ProblemException">The file is missing, is in both places, or was found for another disk.</exception>
    public FilePart Find(ForeignFile file)
    {
        FilePart found = choices.Files.TryGetValue(file.Key, out string? chosen) ? Only(file, Path.GetFullPath(chosen))
            : file.Location is not { } location ? throw Missing(file, "is encrypted, or is not in a file")
            : appliance is not null ? appliance.Find(location)
            : !ForeignDevice.IsUnstable(location) ? Only(file, location, Beside(location))
            : Path.Exists(Beside(location)) ? Only(file, Beside(location))
            : throw Missing(file, $"was {location}, which may be another disk on this host");
        return _found.Add(found) ? found : throw Missing(file, $"has the same file as another disk: {found.Name}");
    }

    /// <summary>Compares the files that were found with the checksums of the appliance.</summary>
    /// <inheritdoc cref="Appliance.Verify" path="/exception"/>
    public void Verify(CancellationToken token)
    {
        foreach (FilePart file in _found)
        {
            appliance?.Verify(file, token);
        }
    }

    private static FilePart Only(ForeignFile file, params string[] paths)
    {
        string[] places = [.. paths.Where(Path.IsPathRooted).Distinct(StringComparer.Ordinal)];
        return places.Where(Path.Exists).DistinctBy(TargetOf, StringComparer.Ordinal).ToArray() switch
        {
            [] => throw Missing(file, $"is not at {string.Join(" or ", places)}, or you may not read it"),
            [var path] => new FilePart(path, path),
            var both => throw ProblemException.Invalid(
                $"{file.Key} could be {string.Join(" or ", both)}",
                Remedy.Run("kctl help import vm"),
                [.. both.Select(candidate => $"--file {ShellWord.Of($"{file.Key}={candidate}")} chooses this file")]),
        };
    }

    private string Beside(string location) => Path.Join(Path.GetDirectoryName(description), Path.GetFileName(location));

    private static ProblemException Missing(ForeignFile file, string cause) => ProblemException.Invalid(
        $"{file.Key} {cause}", Remedy.Run("kctl help import vm"), $"--file {file.Key}=PATH names a copy of it",
        $"--file {file.Key}=none imports the VM without it");
}
