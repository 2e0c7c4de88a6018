using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using YamlDotNet.RepresentationModel;

namespace Kcore.Transfers.Manifests;

/// <summary>
/// Reads a YAML file with one or more manifests. Each is a YAML document, or an element of a list, with <c>kind</c>, <c>metadata: {name}</c> and <c>spec</c>. The
/// output of <c>kctl get -o yaml</c> also has <c>name</c> and other members that describe the current state. They are ignored.
/// </summary>
public static class ManifestFile
{
    /// <summary>Maximum size of a file. It has space for the output of <c>kctl get all -o yaml</c> with 1,000 VMs that all have the longest user data.</summary>
    private const int MaxBytes = 128 << 20;

    /// <summary>Maximum nesting depth. A manifest needs five levels.</summary>
    private const int MaxDepth = 16;

    private static readonly ImmutableSortedSet<string> _kinds = ImmutableSortedSet.Create(StringComparer.OrdinalIgnoreCase, "Backup", "Group", "Network", "VM");

    /// <summary>Another name of the kind Backup. Output keeps the released name.</summary>
    private const string Schedule = "SCHEDULE";

    /// <exception cref="ProblemException">The file cannot be read, is not valid YAML, or contains an invalid manifest.</exception>
    public static ImmutableArray<Manifest> Read(string path, Func<Stream> standardInput)
    {
        string source = path == "-" ? "standard input" : path;
        return Parse(source, TextFile.Read(source, path, standardInput, MaxBytes));
    }

    /// <param name="source">Name of the text in error messages.</param>
    /// <exception cref="ProblemException">The text is not valid YAML, or contains an invalid manifest.</exception>
    public static ImmutableArray<Manifest> Parse(string source, string text)
    {
        IList<YamlDocument> documents;
        try
        {
            documents = YamlReader.Load(text, MaxDepth);
        }
        catch (YamlFormatException e)
        {
            throw ProblemException.Invalid($"{source}:{e.Line}: {e.Reason}");
        }

        ImmutableArray<Manifest> all =
        [
            .. from document in documents
               from node in document.RootNode is YamlSequenceNode list ? list.Children : [document.RootNode]
               where !YamlReader.IsNull(node)
               select Read(new Fields(source, "", node), $"{source}:{node.Start.Line}"),
        ];
        return all.IsEmpty ? throw ProblemException.Invalid($"{source} holds no manifest") : all;
    }

    private static Manifest Read(Fields manifest, string place)
    {
        string kind = manifest.Text("kind")?.Trim() ?? throw manifest.Wrong("kind is required", Remedy.Declare("kind: Network"));
        if (!_kinds.Contains(kind) && !kind.Equals(Schedule, StringComparison.OrdinalIgnoreCase))
        {
            // VirtualMachine is the kind of other systems.
            string? near = WordDistance.Nearest([.. _kinds, "VirtualMachine"], kind) is { } word ? (word == "VirtualMachine" ? "VM" : word) : null;
            throw manifest.WrongAt(
                "kind", $"is unknown: '{kind}'", near is null ? null : Remedy.Declare($"kind: {near}"),
                $"the kinds are {string.Join(", ", _kinds)}");
        }

        Fields metadata = manifest.Under("metadata"), spec = manifest.Under("spec");
        if (manifest.Text("name") is null)
        {
            manifest.End();
        }

        string name = metadata.Text("name") ?? throw metadata.Wrong("metadata.name is required");
        ImmutableSortedDictionary<string, string>? labels = kind.Equals("VM", StringComparison.OrdinalIgnoreCase) ? VmManifest.Labels(metadata) : null;
        metadata.End();
        return kind.ToUpperInvariant() switch
        {
            "NETWORK" => new Manifest.Network(NetworkManifest.Read(name, spec)) { Place = place },
            "GROUP" => new Manifest.Group(GroupManifest.Read(name, spec)) { Place = place },
            "BACKUP" or Schedule => new Manifest.Backup(BackupManifest.Read(name, spec)) { Place = place },
            _ => VmManifest.Read(name, labels, spec, place),
        };
    }
}
