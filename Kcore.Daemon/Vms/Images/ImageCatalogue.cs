using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Vms.Images;

/// <summary>The aliases that <c>--image</c> accepts. The files are small, so they are read for every request. A change therefore needs no restart.</summary>
/// <param name="shipped">File of the package, <c>/usr/share/kcore/images.yaml</c>. It may be missing.</param>
/// <param name="additions">
/// Directory with files of the administrator. Their aliases replace those of the package. If several files define an alias, the last one in alphabetical order
/// counts.
/// </param>
internal sealed class ImageCatalogue(string shipped, string additions) : IFindingSource
{
    public const string ShippedFile = "/usr/share/kcore/images.yaml";
    public const string AdditionsDirectory = "/etc/kcore/images.d";

    /// <summary>Debian's name for the processor architecture of this host.</summary>
    public static string Architecture { get; } = RuntimeInformation.OSArchitecture switch
    {
        System.Runtime.InteropServices.Architecture.X64 => "amd64",
        System.Runtime.InteropServices.Architecture.Arm64 => "arm64",
        var other => other.ToString().ToLowerInvariant(),
    };

    public static ImageCatalogue OfHost() => new(ShippedFile, AdditionsDirectory);

    /// <summary>Files that cannot be read or parsed, with the reason. While there is one, a name is refused unless its image is in the cache.</summary>
    public IEnumerable<(string Path, string Reason)> Invalid
    {
        get
        {
            List<(string, string)> files = [];
            Read((path, reason) => files.Add((path, reason)));
            return files;
        }
    }

    public IEnumerable<Finding> Findings =>
        Invalid.Select(file => FindingKinds.InvalidCatalogue.For(
            file.Path, $"the catalogue of images has an error: {file.Path}: {file.Reason}", Remedy.ListImagesWide));

    /// <summary>Returns all aliases for the architecture of this host, by name. Names are case-insensitive.</summary>
    /// <exception cref="RefusedException">A file cannot be read or parsed.</exception>
    public ImmutableSortedDictionary<string, CatalogueImage> Read() => Read((path, reason) => Refuse($"{path}: {reason}"));

    /// <summary>Like <see cref="Read()"/>, but without the files that are <see cref="Invalid"/>.</summary>
    public ImmutableSortedDictionary<string, CatalogueImage> ReadValid() => Read((_, _) => { });

    private ImmutableSortedDictionary<string, CatalogueImage> Read(Action<string, string> fail)
    {
        ImmutableSortedDictionary<string, CatalogueImage>.Builder all = ImmutableSortedDictionary.CreateBuilder<string, CatalogueImage>(StringComparer.OrdinalIgnoreCase);
        foreach (string file in Files(fail))
        {
            try
            {
                if (new FileInfo(file).Length > CatalogueFile.MaxBytes)
                {
                    throw new FormatException($"larger than {CatalogueFile.MaxBytes / 1024} KiB");
                }

                foreach (CatalogueImage image in CatalogueFile.Read(File.ReadAllBytes(file), Architecture))
                {
                    all[image.Name] = image;
                }
            }
            catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
            {
                fail(file, e.Message);
            }
        }

        return all.ToImmutable();
    }

    private List<string> Files(Action<string, string> fail)
    {
        List<string> files = File.Exists(shipped) ? [shipped] : [];
        try
        {
            if (Directory.Exists(additions))
            {
                files.AddRange(Directory.EnumerateFiles(additions)
                    .Where(f => Path.GetExtension(f) is ".yaml" or ".yml" && Path.GetFileName(f)[0] != '.')
                    .Order(StringComparer.Ordinal));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            fail(additions, e.Message);
        }

        return files;
    }

    private static void Refuse(string problem) =>
        throw Errors.Precondition($"the catalogue of images has an error: {problem}", "the file can be corrected without a restart");
}
