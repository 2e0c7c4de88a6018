using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>The files that belong to an OVF descriptor: those in its OVA, or the regular files beside it. An OVA is read in place.</summary>
internal sealed class Appliance
{
    private readonly Func<string, FilePart?> _find;
    private readonly string _descriptor;

    private Appliance(string descriptor, Func<string, FilePart?> find) => (_descriptor, _find) = (descriptor, find);

    public FilePart Descriptor => Find(_descriptor);

    /// <summary>Links, devices and pipes do not count, because unpacking a foreign archive can create them.</summary>
    public static Appliance Beside(string descriptor) => new(
        Path.GetFileName(descriptor),
        name => new FileInfo(Path.Join(Path.GetDirectoryName(descriptor), name)) is { Exists: true, LinkTarget: null, Length: > 0 } file
            ? new FilePart(name, file.FullName)
            : null);

    /// <param name="path">The archive as the user has named it.</param>
    /// <exception cref="ProblemException">The archive does not have exactly one descriptor.</exception>
    /// <exception cref="InvalidDataException">The archive is damaged or incomplete.</exception>
    public static Appliance In(FileStream archive, string path)
    {
        ImmutableArray<ArchivedFile> files = TarArchive.Read(archive);
        FilePart? Member(string name) => files.LastOrDefault(f => Path.GetFileName(f.Name) == name) switch
        {
            null => null,
            { Parts: [var part] } file when part.Length == file.Length => new FilePart(name, archive.Name, part.Source, part.Length),
            _ => throw ProblemException.Invalid(
                $"{name} is sparse in the archive; import the unpacked OVF", Remedy.Run($"tar -xf {ShellWord.Of(path)}")),
        };

        // Programs of macOS add files that begin with "._".
        string[] descriptors =
            [.. files.Select(f => Path.GetFileName(f.Name)).Where(n => n is not ['.', '_', ..] && n.EndsWith(".ovf", StringComparison.OrdinalIgnoreCase))];
        return descriptors is [var only]
            ? new Appliance(only, Member)
            : throw ProblemException.Invalid(
                $"the archive has {descriptors.Length} files that end in .ovf, and an OVA has one", Remedy.Run("kctl help import vm"));
    }

    /// <summary>Finds the line of a file in a manifest, such as <c>SHA256(disk.vmdk)= 2f0c…</c>.</summary>
    public static (HashAlgorithmName Algorithm, string Hex)? DigestIn(string manifest, string name)
    {
        foreach (string line in manifest.TrimStart('\ufeff').Split('\n'))
        {
            if (line.Split($"({name})", 2, StringSplitOptions.TrimEntries) is [var kind, ['=', .. var hex]]
                && kind.ToUpperInvariant().Replace("2-", "", StringComparison.Ordinal) is ("SHA1" or "SHA256" or "SHA512") and var algorithm)
            {
                return (new HashAlgorithmName(algorithm), hex.Trim());
            }
        }

        return null;
    }

    /// <exception cref="ProblemException">The appliance lacks the file.</exception>
    public FilePart Find(string name) => _find(name) ?? throw ProblemException.Invalid(
        $"the appliance lacks the file {name}", Remedy.Run("kctl help import vm"),
        "it must be a regular file beside the OVF, and not a link", "--file names another one");

    /// <summary>Compares a file with the manifest, if there is one.</summary>
    /// <exception cref="ProblemException">They differ.</exception>
    public void Verify(FilePart file, CancellationToken token)
    {
        if (_find(Path.ChangeExtension(_descriptor, ".mf")) is not { } manifest
            || DigestIn(Encoding.UTF8.GetString(manifest.Head(ForeignVm.TextMax)), file.Name) is not var (algorithm, hex))
        {
            return;
        }

        using var hash = IncrementalHash.CreateHash(algorithm);
        foreach (ReadOnlyMemory<byte> piece in file.Pieces(NbdClient.PieceMax))
        {
            token.ThrowIfCancellationRequested();
            hash.AppendData(piece.Span);
        }

        if (!Convert.ToHexString(hash.GetCurrentHash()).Equals(hex, StringComparison.OrdinalIgnoreCase))
        {
            throw ProblemException.Invalid($"{file.Name} is damaged: its {algorithm} is not that in {manifest.Name}", null, "copy or download it again");
        }
    }
}
