using System.Globalization;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Vms.Images;

/// <summary>What qemu-img finds out about an image.</summary>
/// <param name="Bytes">Size of the disk inside the image.</param>
/// <param name="DataBytes">Amount of data in the image. A sparse raw file needs about as much space.</param>
internal readonly record struct DiskContent(long Bytes, long DataBytes);

/// <summary>Reads images with qemu-img, which is told the format, because an image could otherwise pretend to have another one.</summary>
internal sealed class QemuImg(TimeProvider time)
{
    private const int AnswerMax = 1024 * 1024;

    /// <summary>
    /// Opens the files before it changes the user, because the user may be unable to enter the directories above them, such as a home directory. $0 is the image, $1
    /// the disk to write.
    /// </summary>
    private const string Script = """exec 3<"$0" 4<>"$1" && shift && exec "$@" """;
    private const string Image = "/dev/fd/3";
    private const string Target = "/dev/fd/4";
    private const string None = "/dev/null";

    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(30);

    /// <summary>Maximum time without progress. qemu-img reports each percent, which may take long for a large image on a slow disk.</summary>
    private static readonly TimeSpan ConversionSilence = TimeSpan.FromMinutes(10);

    private readonly SystemUser? _user = HypervisorUser.Find();

    /// <returns>Path of the program.</returns>
    /// <exception cref="RefusedException">FailedPrecondition: qemu-img is not installed.</exception>
    public static string Find() => ProgramPath.Find("qemu-img")
        ?? throw Errors.Precondition(
            "this node can only read raw images: qemu-img is not installed", Remedy.Run("apt-get install qemu-utils"));

    /// <exception cref="RefusedException">The image refers to other files, is encrypted, damaged or incomplete, or qemu-img is missing.</exception>
    public async Task<DiskContent> InspectAsync(string path, DiskFormat format, string image, CancellationToken token)
    {
        string answer = "";
        await AskAsync(
            path, format, image, ["info", "--output=json"],
            async (output, silence) => answer = await ProgramRun.BeginningAsync(output, AnswerMax, silence.Token), token);
        long bytes = ReadInfo(answer, image);
        DiskMap map = new();
        try
        {
            await AskAsync(path, format, image, ["map", "--output=json"], map.ReadAsync, token);
        }
        catch (JsonException e)
        {
            throw DiskFormats.Damaged(image, $"the answer of qemu-img cannot be read: {e.Message}");
        }

        if (format == DiskFormat.Qcow2)
        {
            CheckTables(path, image);
        }

        // qemu-img reads what is missing as zeros.
        long length = new FileInfo(path).Length;
        return map.End > length
            ? throw DiskFormats.Damaged(image, $"the file has {length} bytes, and its content needs {map.End}")

            // For vhdx, the map has the whole disk as data.
            : new DiskContent(bytes, format == DiskFormat.Vhdx ? length : map.DataBytes);
    }

    /// <summary>Converts an image to a raw disk. The target file must exist, have the size of the disk, and be empty.</summary>
    /// <param name="report">Receives the completed part, from 0 to 1.</param>
    /// <inheritdoc cref="InspectAsync" path="/exception"/>
    /// <exception cref="IOException">The program made no progress for too long, or the disk is full, which <see cref="DiskSpace"/> recognises.</exception>
    public async Task ConvertAsync(string path, DiskFormat format, string target, string image, Action<double> report, CancellationToken token)
    {
        _user?.Give(target);
        ProgramEnd end = await ImageProgram.RunAsync(
            ImageProgram.Confine(Script, path, target, [Find(), "convert", "-p", "-n", "--target-is-zero", "-O", "raw", .. Source(format), Target]),
            ConversionSilence,
            (output, silence) => FollowAsync(output, silence, report),
            time,
            token);
        if (end.Code != 0)
        {
            throw Failed(image, format, end);
        }

        _user?.Share(target);
    }

    /// <summary>Parses the answer of <c>qemu-img info --output=json</c>.</summary>
    /// <returns>Size of the disk.</returns>
    /// <inheritdoc cref="InspectAsync" path="/exception"/>
    internal static long ReadInfo(string json, string image)
    {
        using JsonDocument answer = Parse(json, image);
        try
        {
            return SizeOf(answer.RootElement, image);
        }
        catch (InvalidOperationException e)
        {
            // A name with half a surrogate pair is valid JSON, but comparing it throws this exception.
            throw DiskFormats.Damaged(image, $"the answer of qemu-img cannot be read: {e.Message}");
        }
    }

    /// <summary>The map lacks the data whose tables were cut off, so it looks like that of an empty disk.</summary>
    private static void CheckTables(string path, string image)
    {
        try
        {
            DiskLayer.CheckWhole(path);
        }
        catch (InvalidDataException)
        {
            throw DiskFormats.Damaged(image, "its tables name parts that the file does not have");
        }
    }

    private static long SizeOf(JsonElement info, string image)
    {
        if (Has(info, "backing-filename") || Has(info, "full-backing-filename"))
        {
            throw DiskFormats.Depends(image, "a backing file");
        }

        if (info.TryGetProperty("encrypted", out JsonElement encrypted) && encrypted.ValueKind == JsonValueKind.True)
        {
            throw DiskFormats.Encrypted(image);
        }

        if (info.TryGetProperty("format-specific", out JsonElement specific) && Has(specific, "data"))
        {
            JsonElement data = specific.GetProperty("data");
            if (Has(data, "data-file"))
            {
                throw DiskFormats.Depends(image, "an external data file");
            }

            if (Has(data, "encrypt"))
            {
                throw DiskFormats.Encrypted(image);
            }

            if (data.ValueKind == JsonValueKind.Object && data.TryGetProperty("corrupt", out JsonElement corrupt) && corrupt.ValueKind == JsonValueKind.True)
            {
                throw DiskFormats.Damaged(image, "it is marked as corrupt");
            }
        }

        return Number(info, "virtual-size") is > 0 and var size ? size : throw DiskFormats.Damaged(image, "it has no size");
    }

    private static long? Number(JsonElement element, string name) =>
        element.TryGetProperty(name, out JsonElement value) && value.ValueKind == JsonValueKind.Number && value.TryGetInt64(out long number) ? number : null;

    private static bool Has(JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out JsonElement value) && value.ValueKind != JsonValueKind.Null;

    private static JsonDocument Parse(string json, string image)
    {
        try
        {
            var document = JsonDocument.Parse(json);
            return document.RootElement.ValueKind == JsonValueKind.Object ? document : throw DiskFormats.Damaged(image, "qemu-img describes no image");
        }
        catch (JsonException e)
        {
            throw DiskFormats.Damaged(image, $"the answer of qemu-img cannot be read: {e.Message}");
        }
    }

    private static Exception Failed(string image, DiskFormat format, ProgramEnd end) => end.Error switch
    {
        _ when IsFull(end) => new IOException(end.Cause, DiskSpace.NoSpace),

        // qemu-img reads no vhdx files with a parent, and gives no other reason for this error.
        var error when format == DiskFormat.Vhdx && error.Contains("Operation not supported", StringComparison.Ordinal) => DiskFormats.HasParent(image),
        var error when error.Contains("log that needs to be replayed", StringComparison.Ordinal) => Errors.Invalid(
            $"image {image} was copied while its VM was running, so a part of its data is still in its log",
            "qemu-img check -f vhdx -r all repairs the file"),
        var error when error.Contains("Permission denied", StringComparison.Ordinal) => new IOException($"the user {HypervisorUser.Name} cannot reach it: {end.Cause}"),
        _ => DiskFormats.Damaged(image, end.Cause),
    };

    private static bool IsFull(ProgramEnd end) => end.Error.Contains("No space left on device", StringComparison.Ordinal);

    private async Task AskAsync(string path, DiskFormat format, string image, string[] question, Func<Stream, TimeLimit, Task> read, CancellationToken token)
    {
        ProgramEnd end = await ImageProgram.RunAsync(
            ImageProgram.Confine(Script, path, None, [Find(), .. question, .. Source(format)]), AnswerLimit, read, time, token);
        if (end.Code != 0)
        {
            throw Failed(image, format, end);
        }
    }

    /// <summary>Returns the arguments for the image and its format.</summary>
    private static string[] Source(DiskFormat format) => format == DiskFormat.Vhd

        // Without this option, qemu-img computes the size from the geometry. That of disks from VirtualBox is smaller than the disk.
        ? ["--image-opts", $"driver=vpc,force_size_calc=current_size,file.driver=file,file.filename={Image}"]
        : ["-f", DiskFormats.NameOf(format), Image];

    /// <summary>Parses the progress output <c>(12.34/100%)</c>, which qemu-img prints repeatedly.</summary>
    private static async Task FollowAsync(Stream output, TimeLimit silence, Action<double> report)
    {
        byte[] block = new byte[256];
        while (await output.ReadAsync(block, silence.Token) is > 0 and int count)
        {
            string text = Encoding.ASCII.GetString(block, 0, count);
            int begin = text.LastIndexOf('(');
            int end = text.IndexOf('/', Math.Max(begin, 0));
            if (begin >= 0 && end > begin && double.TryParse(text.AsSpan(begin + 1, end - begin - 1), NumberStyles.Float, CultureInfo.InvariantCulture, out double percent))
            {
                silence.Restart();
                report(Math.Clamp(percent / 100, 0, 1));
            }
        }
    }
}
