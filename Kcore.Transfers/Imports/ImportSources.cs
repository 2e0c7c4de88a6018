using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>Recognises by its content what the user wants to import, and keeps its files open.</summary>
internal sealed class ImportSources(TransferContext context, ImportChoices choices) : IDisposable
{
    private readonly SourceDisks _disks = new(context);
    private readonly UnpackedFiles _unpacked = new(context);
    private Stream? _stream;
    private ImportInput? _input;

    /// <summary>Refuses a description, because it can name any file of the host.</summary>
    public bool IsArchiveOnly { get; init; }

    /// <summary>Leaves compressed disks unread, and takes their sizes from the description.</summary>
    public bool IsPreview { get; init; }

    /// <param name="path">A single <c>-</c> stands for standard input.</param>
    /// <param name="input">Opens standard input. Null if it is a terminal.</param>
    /// <exception cref="ProblemException">The source cannot be read, is damaged, or is in use.</exception>
    public IImportSource Open(string path, Func<Stream>? input)
    {
        string name = path == "-" ? "standard input" : path;
        if (path == "-" ? input is null : Directory.Exists(path))
        {
            throw ProblemException.Invalid(
                $"{name} is {(path == "-" ? "a terminal" : "a directory")}, and not a file", Remedy.Run("kctl help import vm"));
        }

        try
        {
            _stream = path == "-" ? input!() : File.OpenRead(path);
            var given = new ImportInput(_stream);
            _input = given.Unpacked();
            bool isFile = path != "-" && _stream.CanSeek;
            return _input.Head.Span switch
            {
                [] => throw ProblemException.Invalid($"{name} is empty"),
                var head when VmaReader.IsArchive(head) =>
                    new VmaSource(context, new VmaReader(_input), choices, isFile ? (FileStream)_stream : null),
                var head when IsArchiveOnly && !TarArchive.IsHeader(head) =>
                    throw ProblemException.Invalid("the file is neither a backup of Proxmox nor an OVA"),
                var head when !TarArchive.IsHeader(head) => WithFiles(path, Describe(name, TextOf(_input)), archive: null),
                var head when head.StartsWith("./etc/vzdump"u8) =>
                    throw ProblemException.Invalid($"{name} is the backup of a container, and only VMs can be imported"),
                _ => FromArchive(path, isFile && _input == given ? path : _unpacked.Store(name, _input).Path),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw ProblemException.Invalid($"{name} cannot be read: {e.Message}");
        }
    }

    public void Dispose()
    {
        _disks.Dispose();
        _unpacked.Dispose();
        _input?.Dispose();
        _stream?.Dispose();
    }

    private static byte[] TextOf(ImportInput input)
    {
        byte[] text = new byte[ForeignVm.TextMax + 1];
        return text[..input.Fill(text)];
    }

    private static ForeignVm Describe(string name, byte[] text)
    {
        try
        {
            return ForeignVm.Read(text.Length <= ForeignVm.TextMax ? TextDecoder.Decode(text) : throw new FormatException("a description has at most 1 MiB"));
        }
        catch (FormatException e)
        {
            throw ProblemException.Invalid(
                $"{name} is neither a backup of Proxmox, an OVA, nor the description of a VM",
                Remedy.Run("kctl help import vm"),
                e.Message,
                "kctl create vm --image takes a single disk");
        }
    }

    /// <param name="path">The archive as the user has named it.</param>
    /// <param name="tar">The uncompressed archive.</param>
    private FileSource FromArchive(string path, string tar)
    {
        using FileStream file = File.OpenRead(tar);
        var archive = Appliance.In(file, path);
        return Describe(archive.Descriptor.Name, archive.Descriptor.Head(ForeignVm.TextMax + 1)) is { IsAppliance: true } vm
            ? WithFiles(path, vm, archive)
            : throw NoDescriptor(archive.Descriptor.Name);
    }

    private FileSource WithFiles(string path, ForeignVm vm, Appliance? archive)
    {
        // The other formats may name any file of the host, so they must not pass for an appliance or a backup.
        if (!vm.IsAppliance && Path.GetFileName(path).ToLowerInvariant().Split('.').Skip(1).Any(ending => ending is "ovf" or "ova" or "vma"))
        {
            throw NoDescriptor(path);
        }

        choices.ApplyTo(vm);
        string full = Path.GetFullPath(path);
        var files = new SourceFiles(full, archive ?? (vm.IsAppliance ? Appliance.Beside(full) : null), choices);
        return new FileSource(context, vm, files, _disks, IsPreview ? null : _unpacked);
    }

    private static ProblemException NoDescriptor(string name) => ProblemException.Invalid($"{name} does not have the format that its name says");
}
