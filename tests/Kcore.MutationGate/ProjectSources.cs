using System.Collections.Immutable;

namespace Kcore.MutationGate;

/// <summary>The source files of one project, without generated ones.</summary>
internal sealed class ProjectSources(string directory)
{
    private readonly ImmutableDictionary<string, string> _texts = Directory
        .EnumerateFiles(directory, "*.cs", SearchOption.AllDirectories)
        .Where(path => !Path.GetRelativePath(directory, path).StartsWith("obj/", StringComparison.Ordinal))
        .ToImmutableDictionary(path => path, File.ReadAllText);

    /// <summary>Returns the new texts of the files that the edits change, by path.</summary>
    /// <exception cref="MutationException">An edit does not apply.</exception>
    public Dictionary<string, string> Change(ImmutableArray<Edit> edits)
    {
        Dictionary<string, string> changed = [];
        foreach (Edit edit in edits)
        {
            (string path, string text) = edit.ApplyTo(_texts.SetItems(changed));
            changed[path] = text;
        }

        return changed;
    }
}
