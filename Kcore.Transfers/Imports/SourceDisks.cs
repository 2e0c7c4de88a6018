using System.Text;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Programs;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Imports;

/// <summary>Opens the disk files of a foreign VM for reading, with the rights of the user. The VM cannot start until this object is disposed.</summary>
internal sealed class SourceDisks(TransferContext context) : IDisposable
{
    public const int SectorBytes = 512;

    /// <summary>The exit code of <c>qemu-img check</c> for a disk that only wastes space.</summary>
    private const int Leaks = 3;

    private readonly Stack<IDisposable> _open = [];

    /// <param name="format">
    /// The format with which the old host has opened the file. If null, the format is detected, and the file must not name others: a stranger or the guest
    /// may have written its header.
    /// </param>
    /// <exception cref="ProblemException">The VM runs, or the disk is damaged or leads to other files.</exception>
    public LocalDisk Open(FilePart file, string? format)
    {
        SafeFileHandle handle = file.Open();
        _open.Push(handle);
        if (!QemuLock.TryExcludeWriters(handle))
        {
            throw new ProblemException(
                new Problem(ErrorCode.FailedPrecondition, $"the VM still runs: QEMU has {file.Name} open for writing", ["shut the VM down first"], null));
        }

        JsonObject node = NodeOf(file, format ?? Detect(file));
        if (format is null)
        {
            node["backing"] = null;
        }

        Check(file, node);
        var disk = LocalDisk.Read(context, file.Path, node);
        _open.Push(disk);
        return disk;
    }

    public void Dispose()
    {
        while (_open.TryPop(out IDisposable? open))
        {
            open.Dispose();
        }
    }

    private static string Detect(FilePart file)
    {
        byte[] beginning = file.Head(DiskHead.Bytes);
        var head = DiskHead.Of(beginning);
        return head.NeedsOthers ? throw ProblemException.Invalid(
                $"{file.Name} needs other files, which could be any file of the host", null, "qemu-img convert makes a complete copy of a disk that you trust")
            : ImportInput.UnpackerOf(beginning) is var (program, _) ? throw ProblemException.Invalid(
                $"{file.Name} is compressed with {program}", Remedy.Run("kctl help import vm"),
                "unpack it, and name the result with --file")
            : head.Format;
    }

    private static JsonObject NodeOf(FilePart file, string format)
    {
        // A block device has no length.
        bool isDevice = file.Length is null && LengthOf(file.Path) == 0;
        var content = new JsonObject { ["driver"] = isDevice ? "host_device" : "file", ["filename"] = file.Path };
        if (file.Length is { } length)
        {
            // QEMU needs whole sectors, to which tar pads each file.
            content =
                new() { ["driver"] = "raw", ["offset"] = file.At, ["size"] = (length + SectorBytes - 1) / SectorBytes * SectorBytes, ["file"] = content };
        }

        return new JsonObject { ["driver"] = format, ["file"] = content };
    }

    /// <summary>Checks the disk and its backing files, because QEMU reads zeros where the end of a file is missing.</summary>
    private void Check(FilePart file, JsonObject node)
    {
        var chain = new StringBuilder();
        string top = "json:" + node.ToJsonString();
        using var info = new ChildProgram(context, "qemu-img", ["info", "--backing-chain", "--output=json", top]);
        if (info.Wait(line => chain.Append(line)) != 0)
        {
            throw ProblemException.Invalid(
                $"{file.Name} cannot be opened as {node["driver"]}: it is damaged, or a backing file is missing", null, [.. info.Errors]);
        }

        foreach ((int depth, JsonNode? layer) in JsonNode.Parse(chain.ToString())!.AsArray().Index())
        {
            (string format, string path) = ((string)layer!["format"]!, depth == 0 ? top : (string)layer["filename"]!);
            using ChildProgram? check = format is "qcow2" or "qed" or "vmdk" or "vdi" or "vhdx"
                ? new ChildProgram(context, "qemu-img", ["check", "-q", "-f", format, path])
                : null;
            if (check?.Wait() is not (null or 0 or Leaks))
            {
                throw ProblemException.Invalid($"{(depth == 0 ? file.Name : path)} is damaged or incomplete: qemu-img check finds errors");
            }

            // The check does not compare these formats with the length of their file.
            long length = depth == 0 ? file.Length ?? LengthOf(file.Path) : LengthOf(path);
            if (format is "vdi" or "vpc" && length > 0 && EndOfData(format, path) > length)
            {
                throw ProblemException.Invalid($"{(depth == 0 ? file.Name : path)} is damaged or incomplete: its end is missing");
            }
        }
    }

    private static long LengthOf(string path) => new FileInfo(SourceFiles.TargetOf(path)).Length;

    /// <summary>Returns how long a file must be for all its data.</summary>
    private long EndOfData(string format, string path)
    {
        var parts = new StringBuilder();
        using var map = new ChildProgram(context, "qemu-img", ["map", "--output=json", "-f", format, path]);
        return map.Wait(line => parts.Append(line)) != 0
            ? long.MaxValue
            : JsonNode.Parse(parts.ToString())!.AsArray().Max(part => (long?)part!["offset"] + (long?)part["length"]) ?? 0;
    }
}
