using Kcore.Client;

namespace Kcore.Transfers.Imports;

/// <summary>Finds the files that a description names. They may have been copied from another host.</summary>
/// <param name="description">The absolute path of the description.</param>
/// <param name="appliance">Null if the description may name any path.</param>
internal sealed class SourceFiles(string description, Appliance? appliance, ImportChoices choices)
{
    private readonly HashSet<FilePart> _found = [];

    public bool IsChosen(ForeignFile file) => choices.Files.ContainsKey(file.Key);

    /// <summary>Looks where the user says, then at the path in the description, and then beside the description.</summary>
    /// <exception cref="ProblemException">The file is missing, or was found for another disk.</exception>
    public FilePart Find(ForeignFile file)
    {
        FilePart found = choices.Files.TryGetValue(file.Key, out string? chosen) ? First(file, Path.GetFullPath(chosen))
            : file.Location is not { } location ? throw Missing(file, "is encrypted, or is not in a file")
            : appliance is not null ? appliance.Find(location)
            : First(file, location, Path.Join(Path.GetDirectoryName(description), Path.GetFileName(location)));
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

    private static FilePart First(ForeignFile file, params string[] paths)
    {
        string[] places = [.. paths.Where(Path.IsPathRooted).Distinct(StringComparer.Ordinal)];
        return places.FirstOrDefault(Path.Exists) is { } path
            ? new FilePart(path, path)
            : throw Missing(file, $"is not at {string.Join(" or ", places)}, or you may not read it");
    }

    private static ProblemException Missing(ForeignFile file, string cause) => ProblemException.Invalid(
        $"{file.Key} {cause}", "kctl help import vm", $"--file {file.Key}=PATH names a copy of it", $"--file {file.Key}=none imports the VM without it");
}
